openapi: 3.0.3
info:
  title: kmsd
  version: v1
  description: |
    The REST API of kmsd, the embedded KMS of kms-pkcs11: what it serves of Fortanix DSM's.

    - Bodies are JSON in UTF-8, at most 1 MiB, with at most 64 objects and arrays within each other; the depths of
      all values add up to at most 1,000,000, and at most 50,000 of them are no strings. Content-Type does not matter. An object that has a field twice is refused, and so is text with U+0000 or half a surrogate pair.
    - A field whose value is null counts as absent. Fields that are not named here are ignored, but for those that would
      protect a key and that kmsd does not have (`export_policy`, `rotation_policy`, …): they are refused with 400.
    - Words of an enumeration are read without regard to case and written as here.
    - Binary values are base64. Times are `20260102T030405Z`, UTC.
    - What goes wrong is answered in plain text: one sentence. Every operation may answer 503 or 507 (`Unavailable`) when
      the data directory cannot be written, and 503 while the server answers as many requests as it may; and 405 is the
      answer to a method that a path does not have.
    - The objects of a group with an `approval_policy` are used and changed after an approval only; without one the
      answer is 403, `This operation requires approval`, and the request can be filed under /sys/v1/approval_requests.
      The credentials of the apps and users that such a policy names are read and replaced in the same way. An
      administrator of the account can replace an API key without approval and without a grace period; that suspends the
      app's vote.
    - Responses have `Cache-Control: no-store`.
    - GET paths answer HEAD, too.
  license: { name: Apache-2.0, url: 'https://www.apache.org/licenses/LICENSE-2.0' }
servers:
  - url: https://localhost:8443
security:
  - apiKey: []
  - session: []
tags:
  - { name: system, description: 'Version, health, metrics and audit log' }
  - { name: session, description: Login and logout }
  - { name: administration, description: 'Accounts, users, groups and apps' }
  - { name: approvals, description: Requests that others must agree to }
  - { name: plugins, description: Programs that work with keys }
  - { name: keys, description: Security objects }
  - { name: cryptography, description: Work with keys }
  - { name: batches, description: Many requests in one }

paths:
  # --- system -------------------------------------------------------------------------------------------------------
  /sys/v1/version:
    get:
      tags: [system]
      summary: Version of the server
      security: []
      responses:
        '200':
          description: The version
          content: { application/json: { schema: { $ref: '#/components/schemas/Version' } } }
  /sys/v1/health:
    get:
      tags: [system]
      summary: Whether keys can be read and changes be stored
      security: []
      responses:
        '204': { description: All is well }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/health/ready:
    get:
      tags: [system]
      summary: Whether requests should be sent to this server now
      security: []
      responses:
        '204': { description: It serves and all is well }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /metrics:
    get:
      tags: [system]
      summary: Figures in the text format of Prometheus
      description: For whoever may read the audit log; for everybody without a login when `metrics.public` is set.
      responses:
        '200':
          description: The figures
          content: { text/plain: { schema: { type: string, minLength: 1 } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/logs:
    get:
      tags: [system]
      summary: 'The audit log, newest first'
      description: 'Administrators, auditors and apps with the role admin see all, another app what concerns the groups where it has the permission AUDIT.'
      parameters:
        - { name: size, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'At most so many records; 1000 are the most' }
        - { name: from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Records to leave out }
        - { name: range_from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Not before this time; seconds since 1970 }
        - { name: range_to, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Not after this time; seconds since 1970 }
        - { name: action_type, in: query, schema: { type: string, example: CRYPTOOPERATION } }
        - { name: actor_type, in: query, schema: { type: string, example: App } }
        - { name: actor_id, in: query, schema: { type: string } }
        - { name: object_id, in: query, schema: { type: string } }
        - { name: severity, in: query, schema: { type: string, example: INFO } }
        - { name: previous_id, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Only records older than the one with this _id }
        - { name: newer_than_id, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Only records newer than the one with this _id }
      responses:
        '200':
          description: Records
          content: { application/json: { schema: { $ref: '#/components/schemas/AuditLog' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/apps:
    get:
      tags: [system]
      summary: How much apps did with keys
      description: Of the apps that the caller sees; `total_txn` has the apps with the most operations.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/groups:
    get:
      tags: [system]
      summary: How much was done with the keys of groups
      description: Of the groups that the caller sees; `total_txn` has the groups with the most operations.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/keys:
    get:
      tags: [system]
      summary: How often security objects were used
      description: Of the objects that the caller sees; `total_txn` has those that were used most.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/{id}/key:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [system]
      summary: How often a security object was used
      description: '`total_txn` has the apps and users that used it most, as far as the caller sees them.'
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/{id}/app:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [system]
      summary: How much an app did with keys
      description: '`total_txn` has the objects that it used most, as far as the caller sees them.'
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/{id}/group:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [system]
      summary: How much was done with the keys of a group
      description: '`total_txn` has the objects that were used most.'
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Uses over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }

  # --- session ------------------------------------------------------------------------------------------------------
  /sys/v1/session/auth:
    post:
      tags: [session]
      summary: Log in
      description: |
        With an API key, or with email and password of a user, both as Basic; or with the certificate of an app in the TLS
        handshake, then without the header or with an empty secret.
      security:
        - apiKey: []
        - {}
      responses:
        '200':
          description: A session's token
          content: { application/json: { schema: { $ref: '#/components/schemas/Session' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/session/auth/discover:
    post:
      tags: [session]
      summary: How a user can log in; the same for everybody
      security: []
      responses:
        '200':
          description: Ways
          content: { application/json: { schema: { $ref: '#/components/schemas/LoginMethods' } } }
  /sys/v1/session/refresh:
    post:
      tags: [session]
      summary: Start the session's idle time again
      security:
        - session: []
      responses:
        '204': { description: Done }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /sys/v1/session/reauth:
    post:
      tags: [session]
      summary: A new token for the session; the old one ends
      security:
        - session: []
      responses:
        '200':
          description: The new token
          content: { application/json: { schema: { $ref: '#/components/schemas/Session' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /sys/v1/session/terminate:
    post:
      tags: [session]
      summary: Log out
      security:
        - session: []
      responses:
        '204': { description: The session has ended }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /console/session:
    post:
      tags: [session]
      summary: Sign in to the browser console, with the email and password of a user
      description: |
        Half of the session's token is in the answer, the other half in the cookie `__Host-kmsd-PORT`. Requests need both:
        the cookie, and the half of the answer as Bearer.
      security:
        - apiKey: []
      responses:
        '200':
          description: A session, and a cookie for its other half
          content: { application/json: { schema: { $ref: '#/components/schemas/ConsoleSession' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
    delete:
      tags: [session]
      summary: Sign out of the browser console
      security:
        - session: []
      responses:
        '204': { description: The session has ended }
        '401': { $ref: '#/components/responses/Unauthenticated' }
  /sys/v1/session/select_account:
    post:
      tags: [session]
      summary: Choose the account to work in; for users
      security:
        - session: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [acct_id]
              properties: { acct_id: { $ref: '#/components/schemas/Id' } }
      responses:
        '200':
          description: Chosen
          content: { application/json: { schema: { type: object } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }

  # --- administration -----------------------------------------------------------------------------------------------
  /sys/v1/accounts:
    get:
      tags: [administration]
      summary: The caller's accounts
      responses:
        '200':
          description: Accounts
          content: { application/json: { schema: { type: array, items: { $ref: '#/components/schemas/Account' } } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Make an account, whose administrator the caller becomes; for administrators
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewAccount' } } }
      responses:
        '201':
          description: The new account
          content: { application/json: { schema: { $ref: '#/components/schemas/Account' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/accounts/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: One of the caller's accounts; a user need not have chosen one yet
      responses:
        '200':
          description: The account
          content: { application/json: { schema: { $ref: '#/components/schemas/Account' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [administration]
      summary: Change the account that the session has chosen; for administrators
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/AccountChange' } } }
      responses:
        '200':
          description: The changed account
          content: { application/json: { schema: { $ref: '#/components/schemas/Account' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [administration]
      summary: Delete the account that the session has chosen; for administrators
      description: It must be empty but for the caller, who must have another one.
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/accounts/{id}/usage:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: How much there is in the account that the session has chosen
      responses:
        '200':
          description: Numbers
          content: { application/json: { schema: { $ref: '#/components/schemas/AccountUsage' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users:
    get:
      tags: [administration]
      summary: Users of the account; a member sees itself. For users and administrative apps
      parameters:
        - { name: acct_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Nothing but the account itself }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Only users with a role in this group }
        - { name: sort, in: query, schema: { type: string, enum: [user_id, 'user_id:asc', 'user_id:desc', user_email, 'user_email:asc', 'user_email:desc'], default: user_email }, description: Also as `sort_by` }
        - { name: user_email, in: query, schema: { type: string }, description: Only the user of this address }
        - name: filter
          in: query
          description: 'As that of /crypto/v1/keys, on user_id, user_email, first_name, last_name and created_at'
          schema: { type: string, maxLength: 8192, example: '{"user_email":{"$text":{"$search":"example.com"}}}' }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: 'Users; with `continuation_token`, a page of them'
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/User' } }, { $ref: '#/components/schemas/UserPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Make a user with a password; for administrators
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewUser' } } }
      responses:
        '201':
          description: The new user
          content: { application/json: { schema: { $ref: '#/components/schemas/User' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/invite:
    post:
      tags: [administration]
      summary: Invite a user into the account; for administrators
      description: kmsd sends no mail. A new address needs `user_password`, and is a member immediately. An existing user keeps the password.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Invitation' } } }
      responses:
        '201':
          description: The user; an existing one has PENDINGINVITE
          content: { application/json: { schema: { $ref: '#/components/schemas/User' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/process_invite:
    post:
      tags: [administration]
      summary: Accept or reject invitations; for the invited user
      security:
        - session: []
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/InvitationAnswer' } } }
      responses:
        '204': { description: Done }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
  /sys/v1/users/change_password:
    post:
      tags: [administration]
      summary: Change one's own password; the user's other sessions end
      security:
        - session: []
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/PasswordChange' } } }
      responses:
        '204': { description: Changed }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: One user
      responses:
        '200':
          description: The user
          content: { application/json: { schema: { $ref: '#/components/schemas/User' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [administration]
      summary: Change a user; for administrators. Everybody may change the own names
      description: A new password or `enable` false ends the user's sessions. The account keeps an administrator.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/UserChange' } } }
      responses:
        '200':
          description: The changed user
          content: { application/json: { schema: { $ref: '#/components/schemas/User' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [administration]
      summary: Remove a user from the account; for administrators
      responses:
        '204': { description: Removed }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/{id}/accounts:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    delete:
      tags: [administration]
      summary: Remove a user from the account, by Fortanix DSM's route; for administrators
      responses:
        '204': { description: Removed }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
    get:
      tags: [administration]
      summary: 'The accounts of a user with the role in each; of others, only this account'
      responses:
        '200':
          description: Roles by account
          content:
            application/json:
              schema: { type: object, additionalProperties: { type: array, items: { $ref: '#/components/schemas/UserFlag' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/accounts:
    get:
      tags: [administration]
      summary: Ids of the accounts that a user may choose, with the user's role in each
      security:
        - session: []
      responses:
        '200':
          description: Roles by account
          content:
            application/json:
              schema: { type: object, additionalProperties: { type: array, items: { $ref: '#/components/schemas/UserFlag' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /sys/v1/groups:
    get:
      tags: [administration]
      summary: Groups; an app or a member sees its own
      parameters:
        - { name: sort, in: query, schema: { type: string, enum: [group_id, 'group_id:asc', 'group_id:desc', name, 'name:asc', 'name:desc'], default: name }, description: Also as `sort_by` }
        - { name: name, in: query, schema: { type: string }, description: Only the group of this name }
        - name: filter
          in: query
          description: 'As that of /crypto/v1/keys, on group_id, name, description and created_at'
          schema: { type: string, maxLength: 8192, example: '{"name":{"$text":{"$search":"mail"}}}' }
        - { $ref: '#/components/parameters/WithCounts' }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: 'Groups; with `continuation_token`, a page of them'
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/Group' } }, { $ref: '#/components/schemas/GroupPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Make a group; for administrators and administrative apps
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewGroup' } } }
      responses:
        '201':
          description: The new group
          content: { application/json: { schema: { $ref: '#/components/schemas/Group' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/groups/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: One group
      parameters: [ { $ref: '#/components/parameters/WithCounts' } ]
      responses:
        '200':
          description: The group
          content: { application/json: { schema: { $ref: '#/components/schemas/Group' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [administration]
      summary: Change a group; for administrators of the account or the group. With an approval policy, after an approval
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/GroupChange' } } }
      responses:
        '200':
          description: The changed group
          content: { application/json: { schema: { $ref: '#/components/schemas/Group' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [administration]
      summary: Delete a group in which there is neither app nor object; for administrators and administrative apps
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps:
    get:
      tags: [administration]
      summary: Apps; an app sees itself, a member those of its groups
      parameters:
        - { $ref: '#/components/parameters/GroupPermissions' }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Only apps of this group }
        - { name: role, in: query, schema: { $ref: '#/components/schemas/AppRole' }, description: Only apps of this role }
        - name: filter
          in: query
          description: 'As that of /crypto/v1/keys, on app_id, name, app_type, created_at, auth_type, description, enabled and interface'
          schema: { type: string, maxLength: 8192, example: '{"name":{"$text":{"$search":"mail"}}}' }
        - { name: sort, in: query, schema: { type: string, enum: [app_id, 'app_id:asc', 'app_id:desc', app_name, 'app_name:asc', 'app_name:desc', name, 'name:asc', 'name:desc'], default: name }, description: Also as `sort_by` }
        - { name: name, in: query, schema: { type: string }, description: Only the app of this name }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: 'Apps; with `continuation_token`, a page of them'
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/App' } }, { $ref: '#/components/schemas/AppPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Make an app and its credential; for administrators of the account or of all groups of the app
      parameters: [ { $ref: '#/components/parameters/GroupPermissions' } ]
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewApp' } } }
      responses:
        '201':
          description: The new app
          content: { application/json: { schema: { $ref: '#/components/schemas/App' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps/client_configs:
    get:
      tags: [administration]
      summary: 'Settings for programs of the calling app: those of its account, its groups and its own, in one'
      responses:
        '200':
          description: The settings
          content: { application/json: { schema: { $ref: '#/components/schemas/ClientConfigurations' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: One app
      parameters: [ { $ref: '#/components/parameters/GroupPermissions' } ]
      responses:
        '200':
          description: The app
          content: { application/json: { schema: { $ref: '#/components/schemas/App' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [administration]
      summary: Change an app; for administrators of the account or of all groups of the app, before and after
      description: A new credential or `enabled` false ends the app's sessions.
      parameters: [ { $ref: '#/components/parameters/GroupPermissions' } ]
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/AppChange' } } }
      responses:
        '200':
          description: The changed app
          content: { application/json: { schema: { $ref: '#/components/schemas/App' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [administration]
      summary: Delete an app; for administrators of the account or of all its groups
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps/{id}/credential:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: How an app logs in; for administrators of the account or of all its groups. The API key is base64 of `app_id:secret`
      responses:
        '200':
          description: The credential
          content: { application/json: { schema: { $ref: '#/components/schemas/AppCredential' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps/{id}/reset_secret:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    post:
      tags: [administration]
      summary: A new secret for an app; the old one ends at once or after the time given. For administrators of the account or of all its groups
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties: { secret_size: { $ref: '#/components/schemas/SecretSize' }, credential_migration_period: { $ref: '#/components/schemas/MigrationPeriod' } }
      responses:
        '200':
          description: 'The app; its secret is under /credential'
          content: { application/json: { schema: { $ref: '#/components/schemas/App' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  # --- approvals ----------------------------------------------------------------------------------------------------
  /sys/v1/approval_requests:
    get:
      tags: [approvals]
      summary: 'Approval requests that the caller has made or may decide on, newest first'
      parameters:
        - { name: requester, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: reviewer, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: subject, in: query, schema: { $ref: '#/components/schemas/Id' }, description: 'An object, group or plugin' }
        - { name: status, in: query, schema: { $ref: '#/components/schemas/ApprovalStatus' } }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
      responses:
        '200':
          description: Approval requests
          content: { application/json: { schema: { type: array, items: { $ref: '#/components/schemas/ApprovalRequest' } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [approvals]
      summary: File a request that needs approvals
      description: 'It and all about it end after seven days. One caller has at most 100, with bodies of at most 64 KiB.'
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewApprovalRequest' } } }
      responses:
        '201':
          description: The approval request
          content: { application/json: { schema: { $ref: '#/components/schemas/ApprovalRequest' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/approval_requests/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [approvals]
      summary: One approval request
      responses:
        '200':
          description: The approval request
          content: { application/json: { schema: { $ref: '#/components/schemas/ApprovalRequest' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [approvals]
      summary: Forget an approval request and the answer kept with it; for who made it
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/approval_requests/{id}/approve:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    post:
      tags: [approvals]
      summary: Agree; for its reviewers
      responses:
        '200':
          description: The approval request now
          content: { application/json: { schema: { $ref: '#/components/schemas/ApprovalRequest' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/approval_requests/{id}/deny:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    post:
      tags: [approvals]
      summary: Disagree, which is final; for its reviewers
      responses:
        '200':
          description: The approval request now
          content: { application/json: { schema: { $ref: '#/components/schemas/ApprovalRequest' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/approval_requests/{id}/result:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    post:
      tags: [approvals]
      summary: Run an approved request, once, and read its answer, as often as needed; for who made it
      responses:
        '200':
          description: The answer, a refusal too
          content: { application/json: { schema: { $ref: '#/components/schemas/ApprovalResult' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }

  # --- plugins ------------------------------------------------------------------------------------------------------
  /sys/v1/plugins:
    get:
      tags: [plugins]
      summary: Plugins; an app sees those that share a group with it
      parameters:
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Only plugins of this group }
        - { name: sort, in: query, schema: { type: string, enum: [plugin_id, 'plugin_id:asc', 'plugin_id:desc', name, 'name:asc', 'name:desc'], default: name } }
        - { name: name, in: query, schema: { type: string }, description: Only the plugin of this name }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: 'Plugins; with `continuation_token`, a page of them'
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/Plugin' } }, { $ref: '#/components/schemas/PluginPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [plugins]
      summary: Store a plugin; for administrators and administrative apps
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewPlugin' } } }
      responses:
        '201':
          description: The new plugin
          content: { application/json: { schema: { $ref: '#/components/schemas/Plugin' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/plugins/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [plugins]
      summary: One plugin
      responses:
        '200':
          description: The plugin
          content: { application/json: { schema: { $ref: '#/components/schemas/Plugin' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [plugins]
      summary: Change a plugin; for administrators and administrative apps
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/PluginChange' } } }
      responses:
        '200':
          description: The changed plugin
          content: { application/json: { schema: { $ref: '#/components/schemas/Plugin' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [plugins]
      summary: Delete a plugin; for administrators and administrative apps
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [plugins]
      summary: Run a plugin with this input
      description: |
        The plugin reaches the objects of its groups, as far as the caller may use them. `x509-ca` answers a certificate in
        PEM, as a string.
      requestBody:
        content: { application/json: { schema: { description: 'What the plugin understands; of x509-ca, a CertificateRequest', anyOf: [ { $ref: '#/components/schemas/CertificateRequest' }, {} ] } } }
      responses:
        '200':
          description: What the plugin answers
          content: { application/json: { schema: { description: JSON of any kind } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
        '501': { $ref: '#/components/responses/NotBuiltIn' }
  /sys/v1/plugins/invoke/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [plugins]
      summary: 'Run a plugin without an input; x509-ca needs one and answers 400'
      responses:
        '200':
          description: What the plugin answers
          content: { application/json: { schema: { description: JSON of any kind } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
        '501': { $ref: '#/components/responses/NotBuiltIn' }

  # --- keys --------------------------------------------------------------------------------------------------------
  /crypto/v1/keys:
    get:
      tags: [keys]
      summary: List security objects
      description: An app sees the objects of its groups.
      parameters:
        - { name: name, in: query, schema: { type: string } }
        - { name: pkcs11_label, in: query, schema: { type: string }, description: "The metadata pkcs11-label (as it is or percent-coded) or pkcs11-public-label, or the name where there is no pkcs11-label" }
        - { name: pkcs11_id, in: query, schema: { type: string }, description: base64 of CKA_ID }
        - { name: obj_type, in: query, schema: { $ref: '#/components/schemas/ObjectType' } }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: creator, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: show_destroyed, in: query, schema: { type: boolean } }
        - { name: with_metadata, in: query, schema: { type: boolean } }
        - name: filter
          in: query
          description: 'Conditions on attributes, with $and, $or, $not, $eq, $ne, $lt, $lte, $gt, $gte, $in, $nin, $exists, $all, $any; {"$text":{"$search":"shop"}} finds texts with these characters, in any case of letters. `ends` is when an object ends: its deactivation_date, or what a certificate itself says'
          schema: { type: string, maxLength: 8192, example: '{"$and":[{"obj_type":{"$eq":"AES"}},{"key_size":{"$gte":256}}]}' }
        - { name: sort, in: query, schema: { type: string, enum: [kid, 'kid:asc', 'kid:desc', name, 'name:asc', 'name:desc', ends, 'ends:asc', 'ends:desc'] } }
        - { name: start, in: query, schema: { type: string }, description: 'The sort key of the last object of the page before; for kid and name' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
      responses:
        '200':
          description: 'Objects; with `with_metadata`, a page with counts'
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/Object' } }, { $ref: '#/components/schemas/ObjectPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [keys]
      summary: Generate a key or key pair
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/NewObject' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    put:
      tags: [keys]
      summary: Import a key, certificate, secret or opaque value
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ImportedObject' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    get:
      tags: [keys]
      summary: One security object
      responses:
        '200':
          description: The object, without its secret value
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [keys]
      summary: Change what may change in a security object
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ObjectChange' } } }
      responses:
        '200':
          description: The changed object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [keys]
      summary: Delete a security object with all its key material
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/info:
    post:
      tags: [keys]
      summary: One security object that the body names
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Descriptor' } } }
      responses:
        '200':
          description: The object, without its secret value
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/export:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    get:
      tags: [keys]
      summary: A security object with its value
      description: Needs EXPORT among the object's `key_ops`, and an app the permission EXPORT.
      responses:
        '200':
          description: The object; key material is in `value`
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/export:
    post:
      tags: [keys]
      summary: A security object that the body names, with its value
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Descriptor' } } }
      responses:
        '200':
          description: The object; key material is in `value`
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/digest:
    post:
      tags: [keys]
      summary: The digest of a symmetric key's bytes
      requestBody:
        required: true
        content: { application/json: { schema: { type: object, required: [key, alg], properties: { key: { $ref: '#/components/schemas/Descriptor' }, alg: { $ref: '#/components/schemas/Digest' } } } } }
      responses:
        '200':
          description: The digest
          content: { application/json: { schema: { $ref: '#/components/schemas/DigestOfKey' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/kcv:
    post:
      tags: [keys]
      summary: The key check value of an AES or DES3 key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Descriptor' } } }
      responses:
        '200':
          description: The check value
          content: { application/json: { schema: { $ref: '#/components/schemas/CheckValue' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/kcv/verify:
    post:
      tags: [keys]
      summary: Whether an AES or DES3 key that the caller has would have this key check value
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CheckValueQuestion' } } }
      responses:
        '200':
          description: The verdict
          content: { application/json: { schema: { type: object, required: [verified], properties: { verified: { type: boolean } } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/key_attestation:
    post:
      tags: [keys]
      summary: A certificate that this KMS holds a private key, and how the key may be used. Not for auditors
      requestBody:
        required: true
        content: { application/json: { schema: { type: object, required: [key], properties: { key: { $ref: '#/components/schemas/Descriptor' } } } } }
      responses:
        '200':
          description: The certificate and who signed it
          content: { application/json: { schema: { $ref: '#/components/schemas/Attestation' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
        '501':
          description: The data directory has no certificate authority that could attest keys
          content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
  /crypto/v1/keys/{kid}/activate:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: 'PreActive becomes Active'
      responses:
        '204': { description: Active now }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/revoke:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: The object becomes Deactivated or Compromised
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Revocation' } } }
      responses:
        '204': { description: Revoked }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/destroy:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: The key material is erased; the object stays
      responses:
        '204': { description: Destroyed }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/private:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    delete:
      tags: [keys]
      summary: The private key is erased; the public key stays
      responses:
        '204': { description: Erased }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/persist:
    post:
      tags: [keys]
      summary: A transient key becomes a stored object
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Persisting' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/copy:
    post:
      tags: [keys]
      summary: The same key once more, as another object
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Copying' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/rekey:
    post:
      tags: [keys]
      summary: A new key takes an object's name and place
      description: The old object is renamed and stays for what it has signed or encrypted.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Rotation' } } }
      responses:
        '200':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/replace:
    post:
      tags: [keys]
      summary: A stored object takes the name and the place of another one of the same type
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Replacement' } } }
      responses:
        '204': { description: Replaced }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }

  # --- cryptography ------------------------------------------------------------------------------------------------
  /crypto/v1/sign:
    post:
      tags: [cryptography]
      summary: Sign a digest or data
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Sign' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Signature' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/sign:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Sign a digest or data, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Sign' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Signature' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/verify:
    post:
      tags: [cryptography]
      summary: Verify a signature
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Verify' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Verdict' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/verify:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Verify a signature, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Verify' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Verdict' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/encrypt:
    post:
      tags: [cryptography]
      summary: Encrypt
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Encrypt' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Ciphertext' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/encrypt:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Encrypt, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Encrypt' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Ciphertext' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/decrypt:
    post:
      tags: [cryptography]
      summary: Decrypt
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Decrypt' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Plaintext' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/decrypt:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Decrypt, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Decrypt' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Plaintext' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/encrypt/init:
    post:
      tags: [cryptography]
      summary: Begin to encrypt in parts
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherInit' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherState' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/encrypt/init:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Begin to encrypt in parts, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherInit' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherState' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/encrypt/update:
    post:
      tags: [cryptography]
      summary: The next part to encrypt
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/EncryptUpdate' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/encrypt/update:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: The next part to encrypt, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/EncryptUpdate' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/encrypt/final:
    post:
      tags: [cryptography]
      summary: The end of what is encrypted in parts
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherFinal' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/encrypt/final:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: The end of what is encrypted in parts, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherFinal' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/decrypt/init:
    post:
      tags: [cryptography]
      summary: Begin to decrypt in parts
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherInit' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherState' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/decrypt/init:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Begin to decrypt in parts, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherInit' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherState' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/decrypt/update:
    post:
      tags: [cryptography]
      summary: The next part to decrypt
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/DecryptUpdate' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/decrypt/update:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: The next part to decrypt, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/DecryptUpdate' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/decrypt/final:
    post:
      tags: [cryptography]
      summary: The end of what is decrypted in parts
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherFinal' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/decrypt/final:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: The end of what is decrypted in parts, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CipherFinal' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/CipherPart' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/mac:
    post:
      tags: [cryptography]
      summary: Make a message authentication code
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/MAC' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Code' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/mac:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Make a message authentication code, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/MAC' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Code' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/macverify:
    post:
      tags: [cryptography]
      summary: Verify a message authentication code
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/VerifyMAC' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Verdict' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/macverify:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Verify a message authentication code, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/VerifyMAC' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/Verdict' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/wrapkey:
    post:
      tags: [cryptography]
      summary: Encrypt an object's key with another key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Wrap' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/WrappedKey' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/wrapkey:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Encrypt an object's key with another key, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Wrap' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { $ref: '#/components/schemas/WrappedKey' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/unwrapkey:
    post:
      tags: [cryptography]
      summary: Make an object of an encrypted key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Unwrap' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/unwrapkey:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Make an object of an encrypted key, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Unwrap' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/derive:
    post:
      tags: [cryptography]
      summary: Derive a new key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Derive' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/derive:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [cryptography]
      summary: Derive a new key, the path naming the key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Derive' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/agree:
    post:
      tags: [cryptography]
      summary: 'Agree on a key (ECDH)'
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Agree' } } }
      responses:
        '201':
          description: The new object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/digest:
    post:
      tags: [cryptography]
      summary: The digest of data
      requestBody:
        required: true
        content: { application/json: { schema: { type: object, required: [alg, data], properties: { alg: { $ref: '#/components/schemas/Digest' }, data: { $ref: '#/components/schemas/Bytes' } } } } }
      responses:
        '200':
          description: The digest
          content: { application/json: { schema: { type: object, required: [digest], properties: { digest: { $ref: '#/components/schemas/Bytes' } } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }

  # --- batches -----------------------------------------------------------------------------------------------------
  /crypto/v1/keys/batch/sign:
    post:
      tags: [batches]
      summary: Many requests to sign
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/Sign' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Signature' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/verify:
    post:
      tags: [batches]
      summary: Many requests to verify
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/Verify' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Verdict' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/encrypt:
    post:
      tags: [batches]
      summary: Many requests to encrypt
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/KeyedEncrypt' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Ciphertext' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/decrypt:
    post:
      tags: [batches]
      summary: Many requests to decrypt
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/KeyedDecrypt' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Plaintext' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/mac:
    post:
      tags: [batches]
      summary: Many requests to mac
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/MAC' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Code' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/macverify:
    post:
      tags: [batches]
      summary: Many requests to macverify
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/VerifyMAC' } } } }
      responses:
        '200':
          description: A status for each, in the same order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Verdict' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /batch/v1:
    post:
      tags: [batches]
      summary: Any requests to /crypto/v1, in batches of batches
      description: |
        At most 1000 requests, and at most 8 batches within each other. Every one is authorised and recorded as if it had
        come alone. When the answers come to 8 MiB, the requests after that are not done and have the status 413. So has
        a list that is longer than 8 MiB.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/BatchNode' } } }
      responses:
        '200':
          description: The outcomes, in the shape of the request
          content: { application/json: { schema: { $ref: '#/components/schemas/BatchOutcome' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }

components:
  securitySchemes:
    apiKey:
      type: http
      scheme: basic
      description: 'The API key of an app, base64 of `app_id:secret`. On /sys/v1/session/auth also email and password of a user.'
    session:
      type: http
      scheme: bearer
      description: The token of a session. Apps idle for 10 minutes at most, users for a day

  parameters:
    Kid: { name: kid, in: path, required: true, schema: { $ref: '#/components/schemas/Id' }, description: Id of a security object }
    Id: { name: id, in: path, required: true, schema: { $ref: '#/components/schemas/Id' } }
    Limit: { name: limit, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'At most so many; of keys and approval requests 1000 are the most, else 1001' }
    Offset: { name: offset, in: query, schema: { $ref: '#/components/schemas/Count' }, description: So many are left out }
    Start: { name: start, in: query, schema: { type: string }, description: 'What the list is sorted by, of the last item of the page before' }
    ContinuationToken:
      name: continuation_token
      in: query
      schema: { type: string }
      allowEmptyValue: true
      description: 'Makes the answer a page; empty for the first one, then what the page before was answered with'
    NumPoints: { name: num_points, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'In so many points, or a few less or one more: a point is some whole hours of a day, or whole days. Default 24, at most 1000' }
    TopCount: { name: top_count, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'At most so many ids for each point. Default 10, at most 100' }
    RangeFrom: { name: range_from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'From the point of this time, seconds since 1970. Default: a day before `range_to`' }
    RangeTo: { name: range_to, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'To the point of this time, seconds since 1970. Default: now' }
    GroupPermissions: { name: group_permissions, in: query, schema: { type: boolean }, description: Groups as a map to permissions instead of a list }
    WithCounts: { name: with_counts, in: query, schema: { type: boolean }, description: Also how many objects and apps are in a group }

  responses:
    Invalid:
      description: The request is not one that can be understood or done; the sentence names the field
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Unauthenticated:
      description: 'No credential, a wrong one, or one that does not suit: log in'
      headers: { WWW-Authenticate: { schema: { type: string } } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Forbidden:
      description: 'The caller, its address, the object''s operations or its state do not allow it; or `This operation requires approval`'
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Missing:
      description: There is no such object, or the caller may not know of it
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Conflict:
      description: The name is taken, or something still depends on the object
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    TooLarge:
      description: The body, the batch or the data of an operation in parts is too long
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Throttled:
      description: Too many wrong logins for this app or user from this address; wait
      headers: { Retry-After: { $ref: '#/components/headers/RetryAfter' } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Unavailable:
      description: 'The data directory cannot be read or written (503), or its disk is full (507); or the server is starting or stopping, or answers as many requests as it may, or a search in the audit log takes too long (503)'
      headers: { Retry-After: { $ref: '#/components/headers/RetryAfter' } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    NotBuiltIn:
      description: The plugin is Lua code, which is stored and never run; the sentence names the plugins that are built in
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }

  headers:
    RetryAfter: { schema: { type: integer, minimum: 1 }, description: 'Seconds to wait; with 429 and 503' }

  schemas:
    # --- words ------------------------------------------------------------------------------------------------------
    Sentence: { type: string, minLength: 1 }
    Id: { type: string, format: uuid }
    Bytes: { type: string, format: byte }
    Count: { type: integer, minimum: 0 }
    Time: { type: string, pattern: '^[0-9]{8}T[0-9]{6}Z$', example: 20260102T030405Z }
    Name: { type: string, minLength: 1, maxLength: 4096, description: Not blank; no control characters }
    Description: { type: string, maxLength: 4096 }
    ClientConfigurations:
      type: object
      additionalProperties: false
      description: Settings for programs that use the KMS; the server only keeps them
      properties:
        common: { type: object, nullable: true }
        pkcs11: { type: object, nullable: true }
        kmip: { type: object, nullable: true }
        tep: { type: object, nullable: true }
    MigrationPeriod: { type: integer, minimum: 0, maximum: 2592000, default: 0, description: Seconds for which the secret before works on }
    SecretSize: { type: integer, minimum: 32, maximum: 256, default: 64, description: Random bytes in the app's secret }
    ObjectType: { type: string, enum: [AES, DES3, RSA, EC, HMAC, SECRET, OPAQUE, CERTIFICATE] }
    Curve: { type: string, enum: [NistP224, NistP256, NistP384, NistP521, SecP256K1, Ed25519, Ed448, X25519, X448] }
    Digest: { type: string, enum: [SHA1, SHA224, SHA256, SHA384, SHA512, SHA3_224, SHA3_256, SHA3_384, SHA3_512] }
    SignatureDigest:
      type: string
      enum: [SHA1, SHA224, SHA256, SHA384, SHA512, SHA3_224, SHA3_256, SHA3_384, SHA3_512, SSL3]
      description: 'SSL3 is MD5 and SHA-1 as TLS 1.0 signs them'
    KeyOperations:
      type: array
      items:
        type: string
        enum: [SIGN, VERIFY, ENCRYPT, DECRYPT, WRAPKEY, UNWRAPKEY, DERIVEKEY, TRANSFORM, MACGENERATE, MACVERIFY, EXPORT, APPMANAGEABLE, HIGHVOLUME, AGREEKEY, ENCAPSULATE, DECAPSULATE]
    State: { type: string, enum: [PreActive, Active, Deactivated, Compromised, Destroyed, Deleted] }
    CustomMetadata:
      type: object
      maxProperties: 64
      additionalProperties: { type: string, maxLength: 4096 }
      description: Names of at most 256 bytes, values of at most 4096
    Permission:
      type: string
      enum: [SIGN, VERIFY, ENCRYPT, DECRYPT, WRAPKEY, UNWRAPKEY, DERIVEKEY, MACGENERATE, MACVERIFY, EXPORT, MANAGE, AGREEKEY, MASKDECRYPT, AUDIT, TRANSFORM, CREATE_SOBJECTS, COPY_SOBJECTS, ROTATE_SOBJECTS, ACTIVATE_SOBJECTS, REVOKE_SOBJECTS, REVERT_SOBJECTS, MOVE_SOBJECTS, UPDATE_SOBJECTS_PROFILE, UPDATE_SOBJECTS_ENABLED_STATE, UPDATE_SOBJECT_POLICIES, UPDATE_KEY_OPS, DELETE_KEY_MATERIAL, DELETE_SOBJECTS, DESTROY_SOBJECTS, RESTORE_EXTERNAL_SOBJECTS, CALCULATE_DIGEST, ENCAPSULATE, DECAPSULATE]

    # --- system, session, administration ----------------------------------------------------------------------------
    Version:
      type: object
      required: [version, api_version, server_mode]
      properties: { version: { type: string }, api_version: { type: string }, server_mode: { type: string }, product: { type: string, enum: [kmsd] } }
    Session:
      type: object
      required: [token_type, expires_in, access_token, entity_id]
      properties:
        token_type: { type: string, enum: [Bearer] }
        expires_in: { type: integer, minimum: 1, description: Seconds without use after which the session ends }
        access_token: { type: string, minLength: 86 }
        entity_id: { $ref: '#/components/schemas/Id' }
        allowed_mfa_methods: { type: array, items: { type: string } }
    ConsoleSession:
      type: object
      required: [token_type, expires_in, ends_in, access_token, entity_id]
      properties:
        token_type: { type: string, enum: [Bearer] }
        expires_in: { type: integer, minimum: 1, description: Seconds without use after which the session ends }
        ends_in: { type: integer, minimum: 1, description: Seconds after which the session ends in any case }
        access_token: { type: string, minLength: 43, maxLength: 43 }
        api_endpoint: { type: string, example: 'https://kms.example.com:8443', description: The URL for apps; only if the console has an address of its own }
        entity_id: { $ref: '#/components/schemas/Id' }
    Account:
      type: object
      required: [acct_id, name]
      properties:
        acct_id: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
        state: { type: string }
        auth_type: { type: string }
        created_at: { $ref: '#/components/schemas/Time' }
    NewAccount:
      type: object
      required: [name]
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
    AccountChange:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
        client_configurations: { $ref: '#/components/schemas/ClientConfigurations' }
    AccountUsage:
      type: object
      required: [num_operations, num_app, num_group, num_sobj, num_plugin, num_user]
      properties:
        num_operations: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: Cryptographic ones that were ever done; refused ones do not count }
        num_app: { $ref: '#/components/schemas/Count' }
        num_group: { $ref: '#/components/schemas/Count' }
        num_sobj: { $ref: '#/components/schemas/Count' }
        num_plugin: { $ref: '#/components/schemas/Count' }
        num_user: { $ref: '#/components/schemas/Count' }
    LoginMethods:
      type: array
      items: { type: object, required: [method], properties: { method: { type: string, enum: [password] } } }
    UserFlag:
      type: string
      enum: [ACCOUNTADMINISTRATOR, ACCOUNTMEMBER, ACCOUNTAUDITOR, STATEENABLED, STATEDISABLED, PENDINGINVITE]
      description: Exactly one role, whether it is enabled, and PENDINGINVITE until the user has accepted
    GroupRoles:
      type: object
      additionalProperties: { type: array, minItems: 1, items: { type: string, enum: [GROUPADMINISTRATOR, GROUPAUDITOR] } }
      description: Roles by group id
    Password: { type: string, minLength: 8, maxLength: 1024, description: In bytes }
    User:
      type: object
      required: [user_id, user_email, account_role, groups]
      properties:
        user_id: { $ref: '#/components/schemas/Id' }
        user_email: { type: string }
        first_name: { $ref: '#/components/schemas/Name' }
        last_name: { $ref: '#/components/schemas/Name' }
        account_role: { type: array, items: { $ref: '#/components/schemas/UserFlag' } }
        groups: { $ref: '#/components/schemas/GroupRoles' }
        created_at: { $ref: '#/components/schemas/Time' }
    UserPage:
      type: object
      required: [metadata, items]
      properties:
        metadata: { $ref: '#/components/schemas/PageMetadata' }
        items: { type: array, maxItems: 1001, items: { $ref: '#/components/schemas/User' } }
    PageMetadata:
      type: object
      required: [total_count]
      properties:
        total_count: { $ref: '#/components/schemas/Count' }
        continuation_token: { type: string, minLength: 1, description: Of the next page; absent on the last one }
    MemberFields:
      type: object
      properties:
        first_name: { $ref: '#/components/schemas/Name' }
        last_name: { $ref: '#/components/schemas/Name' }
        account_role: { type: array, items: { $ref: '#/components/schemas/UserFlag' }, description: At most one role }
        enable: { type: boolean }
        add_groups: { $ref: '#/components/schemas/GroupRoles' }
    UserChange:
      allOf:
        - { $ref: '#/components/schemas/MemberFields' }
        - type: object
          properties:
            user_password: { allOf: [ { $ref: '#/components/schemas/Password' } ], description: Only of users that belong to no other account }
            mod_groups: { $ref: '#/components/schemas/GroupRoles' }
            del_groups:
              description: A list of group ids; or a map, whose values do not matter
              oneOf:
                - { type: array, items: { $ref: '#/components/schemas/Id' } }
                - { type: object, additionalProperties: { type: array, items: { type: string } } }
    Email: { type: string, format: email, maxLength: 254, description: 'With @; no white space, colon or control character. Read without regard to case' }
    NewUser:
      allOf:
        - { $ref: '#/components/schemas/MemberFields' }
        - type: object
          required: [user_email, user_password]
          properties: { user_email: { $ref: '#/components/schemas/Email' }, user_password: { $ref: '#/components/schemas/Password' } }
    Invitation:
      allOf:
        - { $ref: '#/components/schemas/MemberFields' }
        - { type: object, required: [user_email], properties: { user_email: { $ref: '#/components/schemas/Email' }, user_password: { $ref: '#/components/schemas/Password' } } }
    InvitationAnswer:
      type: object
      description: Ids of accounts
      properties:
        accepts: { type: array, items: { $ref: '#/components/schemas/Id' } }
        rejects: { type: array, items: { $ref: '#/components/schemas/Id' } }
    PasswordChange:
      type: object
      required: [current_password, new_password]
      properties:
        current_password: { type: string }
        new_password: { $ref: '#/components/schemas/Password' }
    Creator:
      type: object
      properties: { app: { $ref: '#/components/schemas/Id' }, user: { $ref: '#/components/schemas/Id' } }
    Group:
      type: object
      required: [group_id, name, acct_id]
      properties:
        group_id: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        acct_id: { $ref: '#/components/schemas/Id' }
        created_at: { $ref: '#/components/schemas/Time' }
        creator: { $ref: '#/components/schemas/Creator' }
        approval_policy: { $ref: '#/components/schemas/ApprovalPolicy' }
        num_sobj: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'Security objects that are not destroyed; only with `with_counts`' }
        num_app: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'Apps that the caller sees; only with `with_counts`' }
    GroupPage:
      type: object
      required: [metadata, items]
      properties:
        metadata: { $ref: '#/components/schemas/PageMetadata' }
        items: { type: array, maxItems: 1001, items: { $ref: '#/components/schemas/Group' } }
    PluginPage:
      type: object
      required: [metadata, items]
      properties:
        metadata: { $ref: '#/components/schemas/PageMetadata' }
        items: { type: array, maxItems: 1001, items: { $ref: '#/components/schemas/Plugin' } }
    ApprovalPolicy:
      type: object
      description: 'Exactly one of the fields `quorum`, `user` and `app`: whose approval is needed'
      properties:
        user: { $ref: '#/components/schemas/Id' }
        app: { $ref: '#/components/schemas/Id' }
        quorum:
          type: object
          required: [members]
          properties:
            n: { type: integer, minimum: 1, maximum: 100, description: So many of the members; all unless given }
            members: { type: array, minItems: 1, maxItems: 100, items: { $ref: '#/components/schemas/ApprovalPolicy' }, description: 'Quorums are nested at most 4 deep; nobody is named twice' }
            require_2fa: { type: boolean, enum: [false] }
            require_password: { type: boolean, enum: [false] }
        protect_manage_operations: { type: boolean, enum: [true] }
        protect_crypto_operations: { type: boolean, enum: [true] }
    GroupChange:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        approval_policy:
          description: A policy; or `remove` or an empty object, which remove it
          anyOf: [ { $ref: '#/components/schemas/ApprovalPolicy' }, { type: string, enum: [remove] }, { type: object, maxProperties: 0 } ]
        client_configurations: { $ref: '#/components/schemas/ClientConfigurations' }
    NewGroup:
      allOf: [ { $ref: '#/components/schemas/GroupChange' }, { type: object, required: [name] } ]
    GroupsOfApp:
      description: A list of group ids, which grants all, or a map from group ids to permissions
      oneOf:
        - { type: array, items: { $ref: '#/components/schemas/Id' } }
        - { type: object, additionalProperties: { type: array, items: { $ref: '#/components/schemas/Permission' } } }
    AppRole: { type: string, enum: [crypto, admin], description: 'An administrative app manages groups, apps and plugins; only administrators make one' }
    AddressPolicy:
      description: Where an app may be used
      oneOf:
        - { type: string, enum: [allow_all] }
        - type: object
          required: [whitelist]
          properties:
            whitelist: { type: array, maxItems: 256, items: { type: string, example: 10.0.0.0/8 }, description: 'Addresses and ranges, IPv4 or IPv6; bits after the prefix are zero' }
    TrustedAuthority:
      type: object
      required: [subject, ca_certificate]
      properties:
        ca_certificate: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: DER }
        check_revocation: { type: boolean, enum: [false] }
        subject:
          description: Which of the authority's certificates are the app's
          oneOf:
            - { $ref: '#/components/schemas/SubjectPairs' }
            - { type: object, required: [subject], properties: { subject: { $ref: '#/components/schemas/SubjectPairs' } } }
            - type: object
              required: [subject_general]
              properties:
                subject_general:
                  type: object
                  minProperties: 1
                  maxProperties: 1
                  additionalProperties: false
                  properties: { dns_name: { type: string, minLength: 1 }, ip_address: { type: string } }
    SubjectPairs:
      type: array
      items: { type: array, minItems: 2, maxItems: 2, items: { type: string } }
      description: 'The whole subject: attributes (dotted OID, or CN, OU, O, L, ST, C) and values'
    NewCredential:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      description: How an app logs in
      properties:
        secret: { type: string, nullable: true, minLength: 43, maxLength: 512, pattern: '^[!-9;-~]*$', description: 'At least 16 different characters; null: the server makes one' }
        certificate: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: DER of the very certificate to be shown in the TLS handshake }
        trustedca: { $ref: '#/components/schemas/TrustedAuthority' }
    NewApp:
      allOf: [ { $ref: '#/components/schemas/AppFields' }, { type: object, required: [name] } ]
    AppChange:
      allOf:
        - { $ref: '#/components/schemas/AppFields' }
        - type: object
          properties:
            del_groups: { $ref: '#/components/schemas/GroupsOfApp' }
            credential_migration_period: { $ref: '#/components/schemas/MigrationPeriod' }
    AppFields:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        app_type: { type: string }
        interface: { type: string }
        add_groups: { $ref: '#/components/schemas/GroupsOfApp' }
        default_group: { $ref: '#/components/schemas/Id' }
        mod_groups: { $ref: '#/components/schemas/GroupsOfApp' }
        secret_size: { $ref: '#/components/schemas/SecretSize' }
        enabled: { type: boolean }
        role: { $ref: '#/components/schemas/AppRole' }
        ip_address_policy: { $ref: '#/components/schemas/AddressPolicy' }
        credential: { $ref: '#/components/schemas/NewCredential' }
        client_configurations: { $ref: '#/components/schemas/ClientConfigurations' }
    App:
      type: object
      required: [app_id, name, acct_id, enabled, groups]
      properties:
        app_id: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        app_type: { type: string }
        auth_type: { type: string, enum: [Secret, Certificate, TrustedCa] }
        acct_id: { $ref: '#/components/schemas/Id' }
        enabled: { type: boolean }
        default_group: { $ref: '#/components/schemas/Id' }
        groups: { $ref: '#/components/schemas/GroupsOfApp' }
        created_at: { $ref: '#/components/schemas/Time' }
        lastused_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: When it last did anything or logged in; 19700101T000000Z for never }
        interface: { type: string }
        role: { $ref: '#/components/schemas/AppRole' }
        ip_address_policy: { $ref: '#/components/schemas/AddressPolicy' }
    AppPage:
      type: object
      required: [metadata, items]
      properties:
        metadata: { $ref: '#/components/schemas/PageMetadata' }
        items: { type: array, maxItems: 1001, items: { $ref: '#/components/schemas/App' } }
    AppCredential:
      type: object
      required: [app_id, credential]
      properties:
        app_id: { $ref: '#/components/schemas/Id' }
        credential:
          type: object
          minProperties: 1
          maxProperties: 1
          additionalProperties: false
          properties:
            secret: { type: string, minLength: 43 }
            certificate: { $ref: '#/components/schemas/Bytes' }
            trustedca: { $ref: '#/components/schemas/TrustedAuthority' }
        previous_credential:
          type: object
          required: [valid_until]
          properties: { valid_until: { $ref: '#/components/schemas/Time' } }
        vote_suspended: { type: boolean, description: 'Present if the app is an approver whose API key was replaced without approval' }
    Statistics:
      type: object
      required: [time]
      properties:
        time:
          type: object
          required: [buckets]
          properties: { buckets: { type: array, maxItems: 1001, items: { $ref: '#/components/schemas/StatisticsPoint' } } }
    StatisticsPoint:
      type: object
      required: [doc_count, key, key_as_string, total_txn]
      properties:
        doc_count: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: Operations that were done; refused ones do not count }
        key: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'When the point begins, in milliseconds since 1970' }
        key_as_string: { type: string, example: '2026-01-02T03:00:00.000Z' }
        total_txn:
          type: object
          required: [buckets]
          properties:
            buckets:
              type: array
              maxItems: 100
              items:
                type: object
                required: [doc_count, key]
                properties:
                  doc_count: { $ref: '#/components/schemas/Count' }
                  key: { allOf: [ { $ref: '#/components/schemas/Id' } ], description: 'Of an app, user, object or group' }
    AuditLog:
      type: object
      required: [hits]
      properties:
        hits:
          type: array
          items:
            type: object
            required: [_id, _source]
            properties: { _id: { type: string }, _source: { $ref: '#/components/schemas/AuditRecord' } }
        archived_before: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: Older records are in archives. Absent while there are none }
    AuditRecord:
      type: object
      required: [action_type, actor_type, actor_id, object_id, acct_id, group_ids, message, severity, time, client_ip, response_time]
      properties:
        action_type: { type: string }
        actor_type: { type: string }
        actor_id: { type: string, nullable: true }
        object_id: { type: string, nullable: true }
        acct_id: { type: string, nullable: true }
        group_ids: { type: array, items: { type: string } }
        message: { type: string }
        severity: { type: string }
        outcome: { type: string, enum: [success, refusal] }
        time: { type: string, format: date-time }
        client_ip: { type: string, nullable: true }
        response_time:
          type: object
          nullable: true
          required: [secs, nanos]
          properties: { secs: { type: integer }, nanos: { type: integer } }

    # --- approvals and plugins --------------------------------------------------------------------------------------
    ApprovalStatus: { type: string, enum: [PENDING, APPROVED, DENIED, FAILED], description: 'FAILED: it was approved and run, and refused' }
    NewApprovalRequest:
      type: object
      required: [method, operation]
      properties:
        method: { type: string, enum: [GET, POST, PUT, PATCH, DELETE] }
        operation: { type: string, maxLength: 2048, pattern: '^/(crypto/v1|sys/v1/(groups|plugins|apps|users))/[!-~]*$', example: /crypto/v1/sign, description: Path and query }
        body: { description: JSON of any kind }
        description: { $ref: '#/components/schemas/Description' }
    ApprovalRequest:
      type: object
      required: [request_id, requester, created_at, acct_id, operation, method, approvers, status, reviewers, subjects, expiry]
      properties:
        request_id: { $ref: '#/components/schemas/Id' }
        requester: { $ref: '#/components/schemas/Creator' }
        requester_name: { type: string, description: Email of the user or name of the app; absent when it is gone }
        created_at: { $ref: '#/components/schemas/Time' }
        acct_id: { $ref: '#/components/schemas/Id' }
        operation: { type: string }
        method: { type: string }
        body: { description: JSON of any kind }
        approvers: { type: array, items: { $ref: '#/components/schemas/Creator' } }
        denier: { $ref: '#/components/schemas/Creator' }
        status: { $ref: '#/components/schemas/ApprovalStatus' }
        reviewers: { type: array, items: { $ref: '#/components/schemas/Creator' }, description: Who may decide }
        subjects:
          type: array
          items:
            type: object
            minProperties: 1
            maxProperties: 1
            additionalProperties: false
            properties:
              sobject: { $ref: '#/components/schemas/Id' }
              group: { $ref: '#/components/schemas/Id' }
              plugin: { $ref: '#/components/schemas/Id' }
              app: { $ref: '#/components/schemas/Id' }
              user: { $ref: '#/components/schemas/Id' }
        description: { $ref: '#/components/schemas/Description' }
        expiry: { $ref: '#/components/schemas/Time' }
        started_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: When the approved request was run; absent until then }
    ApprovalResult:
      type: object
      required: [status]
      properties:
        status: { type: integer, minimum: 200, maximum: 599, description: Of the request that was approved }
        body: { description: JSON of any kind; a refusal's sentence is a string }
    PluginSource:
      type: object
      description: 'Code, or the name of a plugin that is built in. Of code, only what has the line `-- kmsd: native NAME` is run'
      oneOf:
        - type: object
          required: [language, code]
          properties: { language: { type: string, enum: [LUA] }, code: { type: string } }
        - type: object
          required: [plugin_name]
          properties:
            plugin_name: { type: string, enum: [x509-ca] }
            repo_url: { type: string }
            version: { type: string }
    PluginChange:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        enabled: { type: boolean }
        plugin_type: { type: string, enum: [STANDARD] }
        source: { $ref: '#/components/schemas/PluginSource' }
        add_groups: { type: array, items: { $ref: '#/components/schemas/Id' } }
        del_groups: { type: array, items: { $ref: '#/components/schemas/Id' } }
        default_group: { $ref: '#/components/schemas/Id' }
    NewPlugin:
      allOf: [ { $ref: '#/components/schemas/PluginChange' }, { type: object, required: [name, source, add_groups] } ]
    Plugin:
      type: object
      required: [plugin_id, name, acct_id, enabled, plugin_type, source, groups, legacy_access]
      properties:
        plugin_id: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        acct_id: { $ref: '#/components/schemas/Id' }
        enabled: { type: boolean }
        plugin_type: { type: string, enum: [STANDARD] }
        source: { $ref: '#/components/schemas/PluginSource' }
        groups: { type: array, minItems: 1, items: { $ref: '#/components/schemas/Id' } }
        default_group: { $ref: '#/components/schemas/Id' }
        creator: { $ref: '#/components/schemas/Creator' }
        created_at: { $ref: '#/components/schemas/Time' }
        lastupdated_at: { $ref: '#/components/schemas/Time' }
        lastrun_at: { $ref: '#/components/schemas/Time' }
        legacy_access: { type: boolean }
    NameOrDescriptor:
      oneOf: [ { $ref: '#/components/schemas/Name' }, { $ref: '#/components/schemas/Descriptor' } ]
    Texts:
      description: One string alone, or at most 100
      oneOf: [ { type: string }, { type: array, maxItems: 100, items: { type: string } } ]
    CertificateRequest:
      type: object
      description: |
        What verifiers would refuse although they trust the CA is refused with 400: a certificate that would outlive its
        CA's, names that the CA's name constraints do not allow, purposes that its extended key usage lacks, and every
        certificate of a CA without keyCertSign.
      required: [subject_dn, subject_key, issuer_key, issuer_cert, cert_lifetime]
      properties:
        subject_dn: { type: object, additionalProperties: { $ref: '#/components/schemas/Texts' }, example: { CN: www.example.com } }
        subject_key: { $ref: '#/components/schemas/NameOrDescriptor' }
        issuer_key: { $ref: '#/components/schemas/NameOrDescriptor' }
        issuer_cert: { $ref: '#/components/schemas/NameOrDescriptor' }
        cert_lifetime: { type: integer, minimum: 1, description: Seconds }
        digest: { type: string, enum: [SHA256, SHA384, SHA512] }
        dns_names: { $ref: '#/components/schemas/Texts' }
        ip_addresses: { $ref: '#/components/schemas/Texts' }
        key_usage: { $ref: '#/components/schemas/Texts' }
        extended_key_usage: { $ref: '#/components/schemas/Texts' }
    # --- keys -------------------------------------------------------------------------------------------------------
    Descriptor:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      description: Exactly one of these names a security object
      properties:
        kid: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        transient_key: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: What a transient key was answered with }
    MGF:
      type: object
      required: [mgf1]
      additionalProperties: false
      properties:
        mgf1: { type: object, required: [hash], properties: { hash: { $ref: '#/components/schemas/Digest' } } }
    PaddingPolicy:
      type: object
      description: 'One of OAEP, PKCS1_V15, RAW_DECRYPT (encryption) or PSS, PKCS1_V15 (signatures); null allows any'
      properties:
        padding:
          type: object
          nullable: true
          minProperties: 1
          maxProperties: 1
          additionalProperties: false
          properties:
            OAEP: { type: object, properties: { mgf: { $ref: '#/components/schemas/MGF' } } }
            PSS: { type: object, properties: { mgf: { $ref: '#/components/schemas/MGF' } } }
            PKCS1_V15: { type: object }
            RAW_DECRYPT: { type: object }
    RSAOptions:
      type: object
      properties:
        key_size: { type: integer, minimum: 2048, maximum: 4096 }
        public_exponent: { type: integer, minimum: 3 }
        encryption_policy: { type: array, items: { $ref: '#/components/schemas/PaddingPolicy' } }
        signature_policy: { type: array, items: { $ref: '#/components/schemas/PaddingPolicy' } }
    ObjectFields:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        group_id: { $ref: '#/components/schemas/Id' }
        key_ops: { $ref: '#/components/schemas/KeyOperations' }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
        enabled: { type: boolean }
        activation_date: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: 'PreActive until then; changed later only while it is PreActive' }
        deactivation_date: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: 'Deactivated from then on; in the future and after activation_date' }
        rsa: { $ref: '#/components/schemas/RSAOptions' }
    ObjectChange:
      allOf: [ { $ref: '#/components/schemas/ObjectFields' } ]
    NewFields:
      allOf:
        - { $ref: '#/components/schemas/ObjectFields' }
        - type: object
          properties:
            transient: { type: boolean, description: 'Not stored: the answer''s `transient_key` is the key, and a name is not needed' }
            state: { type: string, enum: [PreActive, Active], default: Active }
            kcv: { type: string, pattern: '^[0-9A-Fa-f]{6}$', description: What the key check value must be }
    NewObject:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [obj_type]
          properties:
            obj_type: { type: string, enum: [AES, DES3, RSA, EC, HMAC] }
            key_size:
              type: integer
              minimum: 8
              maximum: 8192
              description: 'In bits: AES 128, 192, 256; DES3 112, 168; RSA 2048 to 4096, an even number; HMAC 8 to 8192 in steps of 8; EC none'
            pub_exponent: { type: integer, minimum: 3, description: Of an RSA key; 65537 unless given }
            elliptic_curve: { $ref: '#/components/schemas/Curve' }
    ImportedObject:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [obj_type, value]
          properties:
            obj_type: { $ref: '#/components/schemas/ObjectType' }
            value:
              allOf: [ { $ref: '#/components/schemas/Bytes' } ]
              description: 'DER of a private key, SubjectPublicKeyInfo or certificate, or the bytes of a symmetric key. The base64 may have line breaks.'
    Object:
      type: object
      required: [obj_type, key_ops, enabled, public_only]
      properties:
        kid: { allOf: [ { $ref: '#/components/schemas/Id' } ], description: Not with a transient key }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        obj_type: { $ref: '#/components/schemas/ObjectType' }
        key_size: { type: integer, minimum: 0 }
        elliptic_curve: { $ref: '#/components/schemas/Curve' }
        key_ops: { $ref: '#/components/schemas/KeyOperations' }
        enabled: { type: boolean }
        state: { $ref: '#/components/schemas/State' }
        origin: { type: string, enum: [FortanixHSM, External, Transient] }
        public_only: { type: boolean }
        never_exportable: { type: boolean }
        pub_key: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: DER SubjectPublicKeyInfo }
        value: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: 'Key material, when exported; else of certificates only' }
        transient_key: { $ref: '#/components/schemas/Bytes' }
        group_id: { $ref: '#/components/schemas/Id' }
        acct_id: { $ref: '#/components/schemas/Id' }
        creator: { $ref: '#/components/schemas/Creator' }
        created_at: { $ref: '#/components/schemas/Time' }
        lastused_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: Of the last operation with it; 19700101T000000Z for never }
        activation_date: { $ref: '#/components/schemas/Time' }
        deactivation_date: { $ref: '#/components/schemas/Time' }
        compromise_date: { $ref: '#/components/schemas/Time' }
        destruction_date: { $ref: '#/components/schemas/Time' }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
        rsa: { $ref: '#/components/schemas/RSAOptions' }
        kcv: { type: string, pattern: '^[0-9a-f]{6}$' }
        links:
          type: object
          properties:
            replacement: { $ref: '#/components/schemas/Id' }
            replaced: { $ref: '#/components/schemas/Id' }
            copiedFrom: { $ref: '#/components/schemas/Id' }
            copiedTo: { type: array, items: { $ref: '#/components/schemas/Id' } }
            parent: { $ref: '#/components/schemas/Id' }
            wrappingKey: { $ref: '#/components/schemas/Id' }
    ObjectPage:
      type: object
      required: [metadata, items]
      properties:
        metadata:
          type: object
          required: [total_count, filtered_count]
          properties: { total_count: { $ref: '#/components/schemas/Count' }, filtered_count: { $ref: '#/components/schemas/Count' } }
        items: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/Object' } }
    DigestOfKey:
      type: object
      required: [digest]
      properties: { kid: { $ref: '#/components/schemas/Id' }, digest: { $ref: '#/components/schemas/Bytes' } }
    CheckValue:
      type: object
      required: [kcv]
      properties: { kid: { $ref: '#/components/schemas/Id' }, kcv: { type: string, pattern: '^[0-9a-f]{6}$' } }
    CheckValueQuestion:
      type: object
      required: [kcv, obj_type, value]
      properties:
        kcv: { type: string, example: 66e94b }
        obj_type: { type: string, enum: [AES, DES3] }
        value: { $ref: '#/components/schemas/Bytes' }
    Attestation:
      type: object
      required: [authority_chain, attestation_statement]
      properties:
        authority_chain: { type: array, minItems: 1, items: { $ref: '#/components/schemas/Bytes' }, description: 'DER; from who signed the statement up to the root' }
        attestation_statement:
          type: object
          required: [format, statement]
          properties: { format: { type: string, enum: [x509_certificate] }, statement: { $ref: '#/components/schemas/Bytes' } }
    Replacement:
      type: object
      required: [replaced, replaced_new_name, replacement]
      properties:
        replaced: { $ref: '#/components/schemas/Descriptor' }
        replaced_new_name: { $ref: '#/components/schemas/Name' }
        replacement: { $ref: '#/components/schemas/Descriptor' }
    Revocation:
      type: object
      required: [code]
      properties:
        code:
          type: string
          enum: [Unspecified, KeyCompromise, CACompromise, AffiliationChanged, Superseded, CessationOfOperation, PrivilegeWithdrawn]
        message: { $ref: '#/components/schemas/Description' }
    Persisting:
      allOf:
        - { $ref: '#/components/schemas/ObjectFields' }
        - type: object
          required: [transient_key]
          properties: { transient_key: { $ref: '#/components/schemas/Bytes' } }
    Copying:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - { type: object, required: [key], properties: { key: { $ref: '#/components/schemas/Descriptor' } } }
    Rotation:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [name]
          properties:
            obj_type: { $ref: '#/components/schemas/ObjectType' }
            key_size: { type: integer, minimum: 8, maximum: 8192 }
            elliptic_curve: { $ref: '#/components/schemas/Curve' }
            pub_exponent: { type: integer, minimum: 3 }
            value: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: The new key; without it one is generated }
            deactivate_rotated_key: { type: boolean }

    # --- cryptography -----------------------------------------------------------------------------------------------
    # In each request `key` is needed unless the path names the key, where it is ignored.
    SignatureMode:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      description: For RSA keys
      properties:
        PKCS1_V15: { type: object }
        PSS: { type: object, properties: { mgf: { $ref: '#/components/schemas/MGF' } } }
    Sign:
      type: object
      required: [hash_alg]
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        hash_alg: { $ref: '#/components/schemas/SignatureDigest' }
        hash: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: The digest to sign; exactly one of `hash` and `data` }
        data: { $ref: '#/components/schemas/Bytes' }
        mode: { $ref: '#/components/schemas/SignatureMode' }
    Signature:
      type: object
      required: [signature]
      properties: { kid: { $ref: '#/components/schemas/Id' }, signature: { $ref: '#/components/schemas/Bytes' } }
    Verify:
      allOf:
        - { $ref: '#/components/schemas/Sign' }
        - { type: object, required: [signature], properties: { signature: { $ref: '#/components/schemas/Bytes' } } }
    Verdict:
      type: object
      required: [result]
      properties: { kid: { $ref: '#/components/schemas/Id' }, result: { type: boolean } }
    CipherMode:
      description: A string for symmetric keys, an object for RSA
      anyOf:
        - { type: string, enum: [ECB, CBC, CBCNOPAD, CTR, GCM, KW, KWP] }
        - type: object
          minProperties: 1
          maxProperties: 1
          additionalProperties: false
          properties:
            OAEP: { type: object, properties: { mgf: { $ref: '#/components/schemas/MGF' } } }
            PKCS1_V15: { type: object }
            RAW_DECRYPT: { type: object }
    CipherFields:
      type: object
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        alg: { $ref: '#/components/schemas/ObjectType' }
        mode: { $ref: '#/components/schemas/CipherMode' }
        iv: { $ref: '#/components/schemas/Bytes' }
        ad: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: Associated data (GCM) }
    CipherInit:
      allOf: [ { $ref: '#/components/schemas/CipherFields' } ]
    Encrypt:
      allOf:
        - { $ref: '#/components/schemas/CipherFields' }
        - type: object
          required: [plain]
          properties:
            plain: { $ref: '#/components/schemas/Bytes' }
            tag_len: { $ref: '#/components/schemas/TagLength' }
            label: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: OAEP's }
    TagLength: { type: integer, enum: [32, 64, 96, 104, 112, 120, 128], description: In bits; needed with GCM }
    Decrypt:
      allOf:
        - { $ref: '#/components/schemas/CipherFields' }
        - type: object
          required: [cipher]
          properties:
            cipher: { $ref: '#/components/schemas/Bytes' }
            tag: { $ref: '#/components/schemas/Bytes' }
            label: { $ref: '#/components/schemas/Bytes' }
    Ciphertext:
      type: object
      required: [cipher]
      properties:
        kid: { $ref: '#/components/schemas/Id' }
        cipher: { $ref: '#/components/schemas/Bytes' }
        iv: { $ref: '#/components/schemas/Bytes' }
        tag: { $ref: '#/components/schemas/Bytes' }
    Plaintext:
      type: object
      required: [plain]
      properties: { kid: { $ref: '#/components/schemas/Id' }, plain: { $ref: '#/components/schemas/Bytes' } }
    CipherState:
      type: object
      required: [state]
      properties:
        kid: { $ref: '#/components/schemas/Id' }
        iv: { $ref: '#/components/schemas/Bytes' }
        state: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: To be sent with the next part }
    EncryptUpdate:
      type: object
      required: [plain, state]
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        plain: { $ref: '#/components/schemas/Bytes' }
        state: { $ref: '#/components/schemas/Bytes' }
    DecryptUpdate:
      type: object
      required: [cipher, state]
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        cipher: { $ref: '#/components/schemas/Bytes' }
        state: { $ref: '#/components/schemas/Bytes' }
    CipherFinal:
      type: object
      required: [state]
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        state: { $ref: '#/components/schemas/Bytes' }
        tag_len: { $ref: '#/components/schemas/TagLength' }
        tag: { $ref: '#/components/schemas/Bytes' }
    CipherPart:
      type: object
      properties:
        plain: { $ref: '#/components/schemas/Bytes' }
        cipher: { $ref: '#/components/schemas/Bytes' }
        state: { $ref: '#/components/schemas/Bytes' }
        tag: { $ref: '#/components/schemas/Bytes' }
    MAC:
      type: object
      required: [data]
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        alg: { allOf: [ { $ref: '#/components/schemas/Digest' } ], description: 'Of HMAC keys; AES and DES3 keys make a CMAC, without it' }
        data: { $ref: '#/components/schemas/Bytes' }
    VerifyMAC:
      allOf:
        - { $ref: '#/components/schemas/MAC' }
        - { type: object, required: [mac], properties: { mac: { $ref: '#/components/schemas/Bytes' } } }
    Code:
      type: object
      required: [mac, digest]
      properties:
        kid: { $ref: '#/components/schemas/Id' }
        mac: { $ref: '#/components/schemas/Bytes' }
        digest: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: 'The same, for old clients' }
    Wrap:
      allOf:
        - { $ref: '#/components/schemas/CipherFields' }
        - type: object
          required: [subject]
          properties:
            subject: { $ref: '#/components/schemas/Descriptor' }
            tag_len: { $ref: '#/components/schemas/TagLength' }
            label: { $ref: '#/components/schemas/Bytes' }
            key_format: { type: string, enum: [Default, Pkcs8] }
    WrappedKey:
      type: object
      required: [wrapped_key]
      properties:
        wrapped_key: { $ref: '#/components/schemas/Bytes' }
        iv: { $ref: '#/components/schemas/Bytes' }
        tag: { $ref: '#/components/schemas/Bytes' }
    Unwrap:
      allOf:
        - { $ref: '#/components/schemas/CipherFields' }
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [wrapped_key, obj_type]
          properties:
            wrapped_key: { $ref: '#/components/schemas/Bytes' }
            obj_type: { $ref: '#/components/schemas/ObjectType' }
            tag: { $ref: '#/components/schemas/Bytes' }
            label: { $ref: '#/components/schemas/Bytes' }
    DerivedFields:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [key_type]
          properties:
            key_type: { type: string, enum: [AES, HMAC, SECRET] }
            key_size: { type: integer, minimum: 8, maximum: 8192, description: In bits }
    Derive:
      allOf:
        - { $ref: '#/components/schemas/DerivedFields' }
        - type: object
          required: [mechanism, key_size]
          properties:
            key: { $ref: '#/components/schemas/Descriptor' }
            mechanism:
              type: object
              minProperties: 1
              maxProperties: 1
              additionalProperties: false
              properties:
                hkdf:
                  type: object
                  required: [hash_alg]
                  properties:
                    hash_alg: { $ref: '#/components/schemas/Digest' }
                    info: { $ref: '#/components/schemas/Bytes' }
                    salt: { $ref: '#/components/schemas/Bytes' }
                encrypt_data: { $ref: '#/components/schemas/Encrypt' }
    Agree:
      allOf:
        - { $ref: '#/components/schemas/DerivedFields' }
        - type: object
          required: [private_key, public_key, mechanism]
          properties:
            private_key: { $ref: '#/components/schemas/Descriptor' }
            public_key: { $ref: '#/components/schemas/Descriptor' }
            mechanism: { type: string, enum: [diffie_hellman] }

    # --- batches ----------------------------------------------------------------------------------------------------
    KeyedEncrypt:
      type: object
      required: [kid, request]
      properties: { kid: { $ref: '#/components/schemas/Id' }, request: { $ref: '#/components/schemas/Encrypt' } }
    KeyedDecrypt:
      type: object
      required: [kid, request]
      properties: { kid: { $ref: '#/components/schemas/Id' }, request: { $ref: '#/components/schemas/Decrypt' } }
    ItemStatus:
      type: object
      required: [status]
      properties:
        status: { type: integer, minimum: 200, maximum: 499 }
        error: { allOf: [ { $ref: '#/components/schemas/Sentence' } ], description: 'Where it failed, in the place of `body`' }
    BatchNode:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      properties:
        Batch:
          type: object
          required: [batch_execution_type, items]
          properties:
            batch_execution_type: { type: string, enum: [Serial, Unordered], description: 'In a Serial batch, what comes after a failure is skipped' }
            items: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/BatchNode' } }
        SingleItem:
          type: object
          required: [method, operation]
          properties:
            method: { type: string, enum: [GET, POST, PUT, PATCH, DELETE] }
            operation: { type: string, pattern: '^/crypto/v1/[!-~]*$', example: /crypto/v1/sign, description: Path and query }
            body: { type: object }
    BatchOutcome:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      properties:
        Batch:
          type: object
          required: [items]
          properties: { items: { type: array, items: { $ref: '#/components/schemas/BatchOutcome' } } }
        SingleItem:
          type: object
          minProperties: 1
          maxProperties: 1
          additionalProperties: false
          properties:
            Result:
              type: object
              required: [status]
              properties: { status: { type: integer, minimum: 200, maximum: 499 }, body: { description: JSON of any kind; a refusal's sentence is a string } }
            Skipped: { type: object, required: [reason], properties: { reason: { type: string } } }
