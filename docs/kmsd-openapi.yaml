openapi: 3.0.3
info:
  title: kmsd
  version: v1
  description: |
    The REST API of kmsd, the KMS included in kms-pkcs11. It implements a subset of Fortanix DSM's API.

    - Request bodies are UTF-8 JSON; Content-Type is ignored. A body is limited to 1 MiB, 64 nesting levels and 50,000
      non-string values. The nesting depths of all values must not add up to more than 1,000,000.
    - Duplicate fields, U+0000 and unpaired surrogates are rejected.
    - Null and unknown fields are ignored. Unsupported fields that would protect a key (`export_policy`,
      `rotation_policy`, …) are rejected with 400.
    - Enum values are case-insensitive in requests. Responses use the spelling shown here.
    - Binary values are base64. Times are UTC, formatted as `20260102T030405Z`.
    - Errors are one sentence of plain text. Any operation can return 503 or 507 (`Unavailable`) if the data directory is
      not writable, or 503 if the server is overloaded. Unsupported methods get 405.
    - Using or changing an object in a group with an `approval_policy` returns 403, `This operation requires approval`.
      Submit the request to /sys/v1/approval_requests instead. The same applies to reading or replacing an approver's
      credentials. An account administrator can replace an API key without approval if there is no grace period; this
      suspends the app's vote.
    - Responses carry `Cache-Control: no-store`.
    - GET endpoints also support HEAD.
    - Lists are sorted by ID, or by name in UTF-8 byte order. Paginate with `start`, because `offset` gets slower with
      each page.
    - Object names are unique within an account, so an object that you cannot see can have taken a name. In all other
      requests, objects outside your groups appear not to exist.
    - A public key, certificate, secret or opaque object that is imported without `key_ops` is exportable. Disabled and
      Compromised keys cannot be exported or wrapped. `activation_date` and `deactivation_date` are enforced.
    - Multi-part operations expire after 10 idle minutes. With GCM, they are limited to 8 MiB.
    - An app's `credential.certificate` pins one client certificate. `credential.trustedca` accepts any certificate that
      the given CA has issued directly, with a matching subject or alternative name. A session is valid only as long as
      the credential that opened it.
    - A search of the audit log times out with 503 after 10 seconds.
    - Usage statistics omit object creation and denied requests. Hourly counts are kept for 92 days, and daily counts
      for ever.

    | key type | operations |
    |---|---|
    | RSA, 2048 to 4096 bits | PKCS #1 v1.5, PSS, OAEP and raw decryption, subject to the key's padding policies |
    | P-224, P-256, P-384, P-521, secp256k1 | ECDSA, key agreement |
    | Ed25519, Ed448, ML-DSA | signatures |
    | X25519, X448 | key agreement |
    | AES | ECB, CBC, CBCNOPAD, CTR, GCM, KW, KWP, CMAC, derive |
    | DES3 | ECB, CBC, CBCNOPAD, CMAC, derive |
    | HMAC | MAC, derive |
    | SECRET, OPAQUE, CERTIFICATE | import, export; derive (SECRET); verify, encrypt (CERTIFICATE) |

    kmsd's CA can attest RSA, P-256, P-384, P-521 and Ed25519 keys.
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
  - { name: approvals, description: Quorum approval requests }
  - { name: plugins, description: Server-side plugins }
  - { name: keys, description: Security objects }
  - { name: cryptography, description: Cryptographic operations }
  - { name: batches, description: Batch requests }

paths:
  # --- system -------------------------------------------------------------------------------------------------------
  /sys/v1/version:
    get:
      tags: [system]
      summary: Get the server version
      security: []
      responses:
        '200':
          description: The version
          content: { application/json: { schema: { $ref: '#/components/schemas/Version' } } }
  /sys/v1/health:
    get:
      tags: [system]
      summary: Check storage health
      security: []
      responses:
        '204': { description: Healthy }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/health/ready:
    get:
      tags: [system]
      summary: Check readiness
      security: []
      responses:
        '204': { description: Ready and healthy }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/backup:
    get:
      tags: [system]
      summary: Get the state of the backups (kmsd only)
      description: Any app or user can ask.
      responses:
        '200':
          description: '`started_at` is when the tested backup began that would survive the data''s disk. It is absent if there is none.'
          content:
            application/json:
              schema:
                type: object
                properties:
                  started_at: { $ref: '#/components/schemas/Time' }
                  failed: { type: boolean, description: Present if the latest attempt has failed }
                  tested_at: { $ref: '#/components/schemas/Time' }
                  newer_keys: { type: array, items: { type: string }, description: "The IDs of the caller's keys that this backup lacks; at most 1,000" }
                  newer_revocation_at: { $ref: '#/components/schemas/Time' }
                  unresponsive: { type: boolean, description: The backup folder does not respond }
                  damaged: { type: boolean, description: The check of the latest backup has found damage }
                  failed_copies: { type: array, items: { type: string }, description: The folders into which the last copy has failed }
                  unrelated_files: { type: array, items: { type: string }, description: Some of the backups that the live data does not continue }
                  old_key_files: { type: array, items: { type: string }, description: Some of kmsd's files that an earlier master key opens }
                  master_key_on_data_disk: { type: boolean, description: The tested copy of the master key is not known to survive kmsd's disk }
                  invalid_settings: { type: boolean, description: kmsd's next start would refuse its settings or TLS files }
                  audit_forward_stalled: { type: boolean, description: 'True if the target of audit.forward has accepted nothing for 10 seconds, and otherwise absent' }
                  lost_names: { type: array, items: { type: string }, description: The names that kmsd's TLS certificate would lose at the next start }
                  untested_master_key: { type: boolean, description: No backup has been tested with a copy of the current master key }
                  untested_since: { $ref: '#/components/schemas/Time' }
                  on_data_disk: { type: boolean, description: No backup is known that would survive the disk with kmsd's data }
                  standby: { type: boolean, description: The app has reached a standby }
                  replaced_key:
                    type: object
                    description: Present for an app whose previous API key is still valid, and has a session
                    properties:
                      valid_until: { $ref: '#/components/schemas/Time' }
                      idle_millis: { type: integer, description: The time since such a session was last used }
                  lost_files: { type: array, items: { type: string }, description: The files that kmsd needs for its next start and has lost }
                  findings:
                    type: array
                    description: The findings of `kmsctl status` about the backup. Only users get them.
                    items: { $ref: '#/components/schemas/Finding' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
  /metrics:
    get:
      tags: [system]
      summary: Get Prometheus metrics
      description: Requires permission to read the audit log. With `metrics.public`, no authentication is needed.
      responses:
        '200':
          description: The metrics
          content: { text/plain: { schema: { type: string, minLength: 1 } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/logs/totals:
    get:
      tags: [system]
      summary: Count audit records by object and actor (kmsd only)
      description: Permissions are those of /sys/v1/logs. Archived routine records are not counted.
      parameters:
        - { name: size, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Maximum number of items, up to 1000' }
        - { name: range_from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Earliest time, in Unix seconds' }
        - { name: range_to, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Latest time, in Unix seconds' }
        - { name: action_type, in: query, schema: { type: string, example: CRYPTOOPERATION } }
        - { name: actor_type, in: query, schema: { type: string, example: App } }
        - { name: actor_id, in: query, schema: { type: string } }
        - { name: object_id, in: query, schema: { type: string } }
        - { name: severity, in: query, schema: { type: string, example: INFO } }
        - { name: include_routine, in: query, schema: { type: boolean, default: true } }
      responses:
        '200':
          description: The totals, largest first
          content: { application/json: { schema: { $ref: '#/components/schemas/AuditTotals' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/logs:
    get:
      tags: [system]
      summary: Search the audit log, newest first
      description: Administrators, auditors and admin apps see all records. Other apps see records of groups where they have the AUDIT permission.
      parameters:
        - { name: size, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Maximum number of records, up to 1000' }
        - { name: from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Records to skip }
        - { name: range_from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Earliest time, in Unix seconds' }
        - { name: range_to, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Latest time, in Unix seconds' }
        - { name: action_type, in: query, schema: { type: string, example: CRYPTOOPERATION } }
        - { name: actor_type, in: query, schema: { type: string, example: App } }
        - { name: actor_id, in: query, schema: { type: string } }
        - { name: object_id, in: query, schema: { type: string } }
        - { name: severity, in: query, schema: { type: string, example: INFO } }
        - { name: previous_id, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Only records older than the one with this _id }
        - { name: newer_than_id, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Only records newer than the one with this _id }
        - { name: include_routine, in: query, schema: { type: boolean, default: true }, description: 'With false, only management records' }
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
      summary: Get usage statistics for all apps
      description: Covers apps visible to the caller. `total_txn` lists the most active.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/fleet:
    get:
      tags: [system]
      summary: Show who serves what
      description: Compares the latest reports with the stored chains of the caller's groups. An app needs MANAGE or ROTATE_SOBJECTS, or the role admin.
      parameters:
        - { name: group_id, in: query, schema: { type: string }, description: Only this group. An unknown group is empty. }
      responses:
        '200':
          description: The sites, servers and renewers
          content: { application/json: { schema: { $ref: '#/components/schemas/FleetTable' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/fleet/servings:
    get:
      tags: [system]
      summary: List what servers have reported for a key, or what one app has reported
      description: Needs either `key` or `app_id`, and the permissions of /sys/v1/fleet. Entries with the state `unused` are omitted.
      parameters:
        - { name: key, in: query, schema: { type: string }, description: The key's name }
        - { name: app_id, in: query, schema: { type: string } }
        - { name: host, in: query, schema: { type: string }, description: 'With `app_id`: only this host. Required if the hosts have more than 25,000 entries.' }
      responses:
        '200':
          description: One item for each host and site; empty if nothing is known
          content: { application/json: { schema: { type: array, items: { $ref: '#/components/schemas/Serving' } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/fleet/report:
    put:
      tags: [system]
      summary: Report the sites of a web server or renewer
      description: Replaces the last report of the calling app and the host. The role `renewer` needs MANAGE or ROTATE_SOBJECTS. The body can have 8 MiB. A report is not audited.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ServerReport' } } }
      responses:
        '204': { description: Accepted }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409':
          description: The app has too many hosts, or the reports use too much memory
          content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/groups:
    get:
      tags: [system]
      summary: Get usage statistics for all groups
      description: Covers groups visible to the caller. `total_txn` lists the most active.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/keys:
    get:
      tags: [system]
      summary: Get usage statistics for all objects
      description: Covers objects visible to the caller. `total_txn` lists the most used.
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
          content: { application/json: { schema: { $ref: '#/components/schemas/Statistics' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/stats/{id}/key:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [system]
      summary: Get an object's usage statistics
      description: '`total_txn` lists the top apps and users visible to the caller.'
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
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
      summary: Get an app's usage statistics
      description: "`total_txn` lists the app's most used objects visible to the caller."
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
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
      summary: Get a group's usage statistics
      description: '`total_txn` lists the most used objects.'
      parameters:
        - { $ref: '#/components/parameters/NumPoints' }
        - { $ref: '#/components/parameters/TopCount' }
        - { $ref: '#/components/parameters/RangeFrom' }
        - { $ref: '#/components/parameters/RangeTo' }
      responses:
        '200':
          description: Usage over time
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
        Send an API key, or a user's email and password, with Basic authentication. An app with a TLS client certificate
        omits the header or sends an empty secret. A user with a second factor gets 401 and no session unless the body has a
        valid code. So does a user who lacks a required second factor.
      security:
        - apiKey: []
        - {}
      requestBody:
        content: { application/json: { schema: { $ref: '#/components/schemas/SecondFactor' } } }
      responses:
        '200':
          description: A session token
          content: { application/json: { schema: { $ref: '#/components/schemas/Session' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/session/auth/discover:
    post:
      tags: [session]
      summary: List login methods (identical for all users)
      security: []
      responses:
        '200':
          description: Login methods
          content: { application/json: { schema: { $ref: '#/components/schemas/LoginMethods' } } }
  /sys/v1/session/refresh:
    post:
      tags: [session]
      summary: Reset the session's idle timer
      security:
        - session: []
      responses:
        '204': { description: Done }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /sys/v1/session/reauth:
    post:
      tags: [session]
      summary: Replace the session token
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
        '204': { description: Session terminated }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
  /sys/v1/totp/enroll:
    post:
      tags: [session]
      summary: Generate a TOTP secret (kmsd only)
      description: Send email and password, and a code if you already have a second factor. Nothing changes until you log in with the ticket and a code from the new secret, within 15 minutes.
      security:
        - apiKey: []
      requestBody:
        content: { application/json: { schema: { $ref: '#/components/schemas/SecondFactor' } } }
      responses:
        '200':
          description: The new secret
          content: { application/json: { schema: { $ref: '#/components/schemas/TOTPEnrollment' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/totp/disable:
    post:
      tags: [session]
      summary: Remove your second factor and terminate your sessions (kmsd only)
      description: Send email, password and a code.
      security:
        - apiKey: []
      requestBody:
        content: { application/json: { schema: { $ref: '#/components/schemas/SecondFactor' } } }
      responses:
        '204': { description: Removed }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
  /console/session:
    post:
      tags: [session]
      summary: Sign in to the console with email and password
      description: |
        The session token is split between the response body and the `__Host-kmsd-PORT` cookie. Later requests must send
        the cookie, and the body's half as a Bearer token.
      security:
        - apiKey: []
      requestBody:
        content: { application/json: { schema: { $ref: '#/components/schemas/SecondFactor' } } }
      responses:
        '200':
          description: The session and its cookie
          content: { application/json: { schema: { $ref: '#/components/schemas/ConsoleSession' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/Unavailable' }
    delete:
      tags: [session]
      summary: Sign out of the console
      security:
        - session: []
      responses:
        '204': { description: Session terminated }
        '401': { $ref: '#/components/responses/Unauthenticated' }
  /sys/v1/session/select_account:
    post:
      tags: [session]
      summary: Select an account (users only)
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
          description: Selected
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
      summary: List the caller's accounts
      responses:
        '200':
          description: Accounts
          content: { application/json: { schema: { type: array, items: { $ref: '#/components/schemas/Account' } } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Create an account administered by the caller (administrators only)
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
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/accounts/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    get:
      tags: [administration]
      summary: Get one of the caller's accounts, even before selecting one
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
      summary: Update the selected account (administrators only)
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/AccountChange' } } }
      responses:
        '200':
          description: The updated account
          content: { application/json: { schema: { $ref: '#/components/schemas/Account' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
    delete:
      tags: [administration]
      summary: Delete the selected account (administrators only)
      description: The account must be empty except for the caller, who must also belong to another account.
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
      summary: Get the selected account's usage totals
      responses:
        '200':
          description: The totals
          content: { application/json: { schema: { $ref: '#/components/schemas/AccountUsage' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users:
    get:
      tags: [administration]
      summary: List users (users and admin apps only); members see only themselves
      parameters:
        - { name: acct_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Must be the current account }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Only users with a role in this group }
        - { name: sort, in: query, schema: { type: string, enum: [user_id, 'user_id:asc', 'user_id:desc', user_email, 'user_email:asc', 'user_email:desc'], default: user_email }, description: 'Alias: `sort_by`' }
        - { name: user_email, in: query, schema: { type: string }, description: Filter by email }
        - name: filter
          in: query
          description: 'Same syntax as /crypto/v1/keys. Fields: user_id, user_email, first_name, last_name and created_at'
          schema: { type: string, maxLength: 8192, example: '{"user_email":{"$text":{"$search":"example.com"}}}' }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: Users, paginated if `continuation_token` is given
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/User' } }, { $ref: '#/components/schemas/UserPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Create a user with a password (administrators only)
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
      summary: Invite a user to the account (administrators only)
      description: kmsd sends no email. A new user needs `user_password` and joins immediately. An existing user's password is unchanged.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/Invitation' } } }
      responses:
        '201':
          description: The user; existing users are marked PENDINGINVITE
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
      summary: Accept or reject your invitations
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
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
  /sys/v1/users/change_password:
    post:
      tags: [administration]
      summary: Change your password and terminate your other sessions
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
      summary: Get a user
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
      summary: Update a user (administrators only, except for your own name)
      description: Setting a password or disabling the user terminates the user's sessions. At least one administrator must remain. Setting your own password gets 409; use change_password.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/UserChange' } } }
      responses:
        '200':
          description: The updated user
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
      summary: Remove a user from the account (administrators only)
      responses:
        '204': { description: Removed }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/users/{id}/totp:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    delete:
      tags: [administration]
      summary: Remove another user's second factor and terminate the user's sessions (kmsd only; administrators only)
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
      summary: Remove a user from the account (Fortanix DSM's route; administrators only)
      responses:
        '204': { description: Removed }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
    get:
      tags: [administration]
      summary: List a user's accounts and roles; for other users, only the current account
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
      summary: List your account IDs and roles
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
      summary: List groups; apps and members see only their own
      parameters:
        - { name: sort, in: query, schema: { type: string, enum: [group_id, 'group_id:asc', 'group_id:desc', name, 'name:asc', 'name:desc'], default: name }, description: 'Alias: `sort_by`' }
        - { name: name, in: query, schema: { type: string }, description: Filter by name }
        - name: filter
          in: query
          description: 'Same syntax as /crypto/v1/keys. Fields: group_id, name, description and created_at'
          schema: { type: string, maxLength: 8192, example: '{"name":{"$text":{"$search":"mail"}}}' }
        - { $ref: '#/components/parameters/WithCounts' }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: Groups, paginated if `continuation_token` is given
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/Group' } }, { $ref: '#/components/schemas/GroupPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Create a group (administrators and admin apps)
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
      summary: Get a group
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
      summary: Update a group (account or group administrators), subject to its approval policy
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/GroupChange' } } }
      responses:
        '200':
          description: The updated group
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
      summary: Delete a group without apps or objects (administrators and admin apps)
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
      summary: List apps; an app sees only itself, and members see their groups' apps
      parameters:
        - { $ref: '#/components/parameters/GroupPermissions' }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Filter by group }
        - { name: role, in: query, schema: { $ref: '#/components/schemas/AppRole' }, description: Filter by role }
        - name: filter
          in: query
          description: 'Same syntax as /crypto/v1/keys. Fields: app_id, name, app_type, created_at, auth_type, description, enabled, interface and lastused_at'
          schema: { type: string, maxLength: 8192, example: '{"name":{"$text":{"$search":"mail"}}}' }
        - { name: sort, in: query, schema: { type: string, enum: [app_id, 'app_id:asc', 'app_id:desc', app_name, 'app_name:asc', 'app_name:desc', name, 'name:asc', 'name:desc', lastused_at, 'lastused_at:asc', 'lastused_at:desc'], default: name }, description: 'Alias: `sort_by`. With lastused_at, paginate with `offset`' }
        - { name: name, in: query, schema: { type: string }, description: Filter by name }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: Apps, paginated if `continuation_token` is given
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/App' } }, { $ref: '#/components/schemas/AppPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [administration]
      summary: Create an app and its credential (administrators of the account or of all the app's groups)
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
      summary: Get the calling app's client settings, merged from account, groups and app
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
      summary: Get an app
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
      summary: Update an app (administrators of the account, or of all the app's old and new groups)
      description: Replacing the credential or disabling the app terminates its sessions.
      parameters: [ { $ref: '#/components/parameters/GroupPermissions' } ]
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/AppChange' } } }
      responses:
        '200':
          description: The updated app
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
      summary: Delete an app (administrators of the account or of all the app's groups)
      description: An app whose `app_type` is `kms-server-setup` can also delete itself.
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
      summary: Get an app's credential (administrators of the account or of all the app's groups)
      responses:
        '200':
          description: The credential. The API key is `app_id:secret` in base64.
          content: { application/json: { schema: { $ref: '#/components/schemas/AppCredential' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/apps/{id}/reset_secret:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    post:
      tags: [administration]
      summary: Replace an app's secret, with an optional grace period (administrators of the account or of all the app's groups)
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties: { secret_size: { $ref: '#/components/schemas/SecretSize' }, credential_migration_period: { $ref: '#/components/schemas/MigrationPeriod' } }
      responses:
        '200':
          description: The app; get the new secret from /credential
          content: { application/json: { schema: { $ref: '#/components/schemas/App' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /sys/v1/service_credentials:
    post:
      tags: [administration]
      summary: Derive a credential that signs only with some keys (apps)
      description: >-
        The API key finds these keys and their earlier versions, and signs and verifies with them, as far as the app may. Every other
        request gets 403. It ends with the app's current credential, and outlasts a restore. A replaced API key derives none.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [id, service, keys]
              properties:
                id: { type: string, description: A UUID in lowercase. All credentials with one id end together. }
                service: { type: string, description: Its name in the audit log }
                keys: { type: array, items: { type: string }, description: 'Their names, of at most 4,000 bytes together' }
      responses:
        '201':
          description: The credential
          content: { application/json: { schema: { type: object, required: [api_key], properties: { api_key: { type: string } } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /sys/v1/service_credentials/{id}:
    parameters: [ { $ref: '#/components/parameters/Id' } ]
    delete:
      tags: [administration]
      summary: End the calling app's derived credentials with this id
      description: An app can end 1,000 ids. A restore does not undo this.
      responses:
        '204': { description: Ended }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
        '503': { $ref: '#/components/responses/Unavailable' }
  # --- approvals ----------------------------------------------------------------------------------------------------
  /sys/v1/approval_requests:
    get:
      tags: [approvals]
      summary: List approval requests that the caller created or can review, newest first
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
      summary: Create an approval request
      description: Requests and their results expire after seven days. Each caller can have 100 requests, with bodies of up to 64 KiB.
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
      summary: Get an approval request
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
      summary: Delete an approval request and its result (requester only)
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
      summary: Approve a request (reviewers only)
      description: A user whose password an administrator chose gets 403, until the user has changed it.
      responses:
        '200':
          description: The updated approval request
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
      summary: Deny a request permanently, until it runs (reviewers only)
      description: A user whose password an administrator chose gets 403, until the user has changed it.
      responses:
        '200':
          description: The updated approval request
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
      summary: Run an approved request (requester only)
      description: A result that holds a secret is delivered once. Later calls return any other result again, until the requester loses a permission for its objects. Otherwise they get 403.
      responses:
        '200':
          description: The operation's response, which may be an error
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
      summary: List plugins; an app sees only those in its groups
      parameters:
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' }, description: Filter by group }
        - { name: sort, in: query, schema: { type: string, enum: [plugin_id, 'plugin_id:asc', 'plugin_id:desc', name, 'name:asc', 'name:desc'], default: name } }
        - { name: name, in: query, schema: { type: string }, description: Filter by name }
        - { $ref: '#/components/parameters/Start' }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
        - { $ref: '#/components/parameters/ContinuationToken' }
      responses:
        '200':
          description: Plugins, paginated if `continuation_token` is given
          content: { application/json: { schema: { oneOf: [ { type: array, items: { $ref: '#/components/schemas/Plugin' } }, { $ref: '#/components/schemas/PluginPage' } ] } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [plugins]
      summary: Create a plugin (administrators and admin apps)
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
      summary: Get a plugin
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
      summary: Update a plugin (administrators and admin apps)
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/PluginChange' } } }
      responses:
        '200':
          description: The updated plugin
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
      summary: Delete a plugin (administrators and admin apps)
      responses:
        '204': { description: Deleted }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    post:
      tags: [plugins]
      summary: Invoke a plugin
      description: |
        The plugin accesses objects in its groups with the caller's permissions. `x509-ca` returns a PEM certificate as
        a string.
      requestBody:
        content: { application/json: { schema: { description: Plugin input; a CertificateRequest for x509-ca, anyOf: [ { $ref: '#/components/schemas/CertificateRequest' }, {} ] } } }
      responses:
        '200':
          description: Plugin output
          content: { application/json: { schema: { description: Any JSON value } } }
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
      summary: Invoke a plugin without input; x509-ca requires input and returns 400
      responses:
        '200':
          description: Plugin output
          content: { application/json: { schema: { description: Any JSON value } } }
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
        - { name: pkcs11_label, in: query, schema: { type: string }, description: Matches the metadata pkcs11-label (literal or percent-encoded) or pkcs11-public-label. Objects without pkcs11-label match by name. }
        - { name: pkcs11_id, in: query, schema: { type: string }, description: "base64 of CKA_ID, which defaults to the SHA-1 of the public key. The response header pkcs11-default-ids confirms that (kmsd only)." }
        - { name: obj_type, in: query, schema: { $ref: '#/components/schemas/ObjectType' } }
        - { name: group_id, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: creator, in: query, schema: { $ref: '#/components/schemas/Id' } }
        - { name: fold, in: query, schema: { type: boolean }, description: 'kmsd only. Lists each key once, as its newest version, if any of its versions or certificates matches. A filter with lastused_at tests only the version that was used last. Sort by name (default) or lastused_at, and paginate with `offset`' }
        - { name: show_destroyed, in: query, schema: { type: boolean } }
        - { $ref: '#/components/parameters/ShowDeleted' }
        - { name: with_metadata, in: query, schema: { type: boolean } }
        - name: filter
          in: query
          description: Conditions on attributes, with $and, $or, $not, $eq, $ne, $lt, $lte, $gt, $gte, $in, $nin, $exists, $all, $any. {"$text":{"$search":"shop"}} is a case-insensitive substring search. The `ends` attribute is the object's deactivation_date or the certificate's expiry; for a site's outdated chain, that of the served certificate. `lastused_at` is 0 for an unused object, and `pending_deletion` is true or false, and implies `show_deleted`.
          schema: { type: string, maxLength: 8192, example: '{"$and":[{"obj_type":{"$eq":"AES"}},{"key_size":{"$gte":256}}]}' }
        - { name: sort, in: query, schema: { type: string, enum: [kid, 'kid:asc', 'kid:desc', name, 'name:asc', 'name:desc', ends, 'ends:asc', 'ends:desc', lastused_at, 'lastused_at:asc', 'lastused_at:desc'] } }
        - { name: start, in: query, schema: { type: string }, description: "The previous page's last kid or name, matching the sort order" }
        - { $ref: '#/components/parameters/Limit' }
        - { $ref: '#/components/parameters/Offset' }
      responses:
        '200':
          description: Objects; `with_metadata` returns a page with counts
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
      description: Without `key_ops`, a private or secret key gets no EXPORT, unlike in DSM.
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
      summary: Get a security object
      parameters: [ { $ref: '#/components/parameters/ShowDeleted' } ]
      responses:
        '200':
          description: The object, without its secret value
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
    patch:
      tags: [keys]
      summary: Update a security object
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ObjectChange' } } }
      responses:
        '200':
          description: The updated object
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
      summary: Delete a security object and its key material
      description: The name is free immediately. For seven days, DELETE …/scheduled_deletion restores the object.
      parameters: [ { $ref: '#/components/parameters/Now' } ]
      responses:
        '204': { description: Deleted }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/info:
    post:
      tags: [keys]
      summary: Look up a security object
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
      summary: Export a security object
      description: Requires EXPORT in the object's `key_ops`. Apps also need the EXPORT permission.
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
      summary: Look up and export a security object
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
      summary: Hash a symmetric key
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
      summary: Get an AES or DES3 key's check value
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
      summary: Verify the check value of a caller-supplied AES or DES3 key
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CheckValueQuestion' } } }
      responses:
        '200':
          description: The result
          content: { application/json: { schema: { type: object, required: [verified], properties: { verified: { type: boolean } } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/key_attestation:
    post:
      tags: [keys]
      summary: Attest a stored private key and its allowed uses (not available to auditors)
      requestBody:
        required: true
        content: { application/json: { schema: { type: object, required: [key], properties: { key: { $ref: '#/components/schemas/Descriptor' } } } } }
      responses:
        '200':
          description: The attestation certificate and its chain
          content: { application/json: { schema: { $ref: '#/components/schemas/Attestation' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
        '501':
          description: The data directory has no attestation CA
          content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
  /crypto/v1/keys/{kid}/activate:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: Activate a PreActive object
      responses:
        '204': { description: Activated }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/scheduled_deletion:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: Delete an object, and choose how long it can be restored (kmsd only)
      requestBody:
        content: { application/json: { schema: { $ref: '#/components/schemas/DeletionSchedule' } } }
      responses:
        '200':
          description: The object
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
      summary: Restore a deleted object or its key material (kmsd only)
      description: This needs the permission to delete the object.
      parameters:
        - { name: name, in: query, schema: { type: string }, description: 'A new name, if the old one is taken' }
      responses:
        '200':
          description: The object
          content: { application/json: { schema: { $ref: '#/components/schemas/Object' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '409': { $ref: '#/components/responses/Conflict' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/callers:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    get:
      tags: [keys]
      summary: List the last five apps or users that used an object (kmsd only)
      responses:
        '200':
          description: The callers, most recent first
          content: { application/json: { schema: { $ref: '#/components/schemas/Callers' } } }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/csr:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: Sign a CSR with a key (kmsd only)
      description: This needs the permission to sign. The first DNS name of up to 64 bytes is also the common name.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/CSRNames' } } }
      responses:
        '200':
          description: The CSR
          content: { application/json: { schema: { $ref: '#/components/schemas/CSR' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/{kid}/revoke:
    parameters: [ { $ref: '#/components/parameters/Kid' } ]
    post:
      tags: [keys]
      summary: Mark an object Deactivated or Compromised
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
      summary: Destroy the key material, keeping the object
      description: For seven days, DELETE …/scheduled_deletion undoes this.
      parameters: [ { $ref: '#/components/parameters/Now' } ]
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
      summary: Delete the private key, keeping the public key
      description: For seven days, DELETE …/scheduled_deletion undoes this.
      parameters: [ { $ref: '#/components/parameters/Now' } ]
      responses:
        '204': { description: Deleted }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '404': { $ref: '#/components/responses/Missing' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/persist:
    post:
      tags: [keys]
      summary: Persist a transient key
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
      summary: Copy a key to a new object
      description: A key that is pending deletion gets 409.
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
      summary: Rotate a key; the new key takes over its name
      description: The old key is renamed and kept for verification and decryption. A private key can change its type.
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
      summary: Replace an object with an existing one of the same type, transferring the name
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
      summary: The result (key ID in path)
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
      summary: Verify a signature (key ID in path)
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
      summary: Encrypt (key ID in path)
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
      summary: Decrypt (key ID in path)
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
      summary: Start multi-part encryption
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
      summary: Start multi-part encryption (key ID in path)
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
      summary: Continue multi-part encryption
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
      summary: Continue multi-part encryption (key ID in path)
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
      summary: Finish multi-part encryption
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
      summary: Finish multi-part encryption (key ID in path)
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
      summary: Start multi-part decryption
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
      summary: Start multi-part decryption (key ID in path)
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
      summary: Continue multi-part decryption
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
      summary: Continue multi-part decryption (key ID in path)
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
      summary: Finish multi-part decryption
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
      summary: Finish multi-part decryption (key ID in path)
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
      summary: Compute a MAC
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
      summary: Compute a MAC (key ID in path)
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
      summary: Verify a MAC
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
      summary: Verify a MAC (key ID in path)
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
      summary: Wrap a key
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
      summary: Wrap a key (wrapping key ID in path)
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
      summary: Unwrap a key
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
      summary: Unwrap a key (wrapping key ID in path)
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
      summary: Derive a new key (key ID in path)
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
  /crypto/v1/chains/check:
    post:
      tags: [keys]
      summary: Compare a new certificate chain with the current one (kmsd only)
      description: This reads and changes no object. Store the result with an import or a rotation.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/ChainCheck' } } }
      responses:
        '200':
          description: The fields that store the chain
          content: { application/json: { schema: { $ref: '#/components/schemas/ChainVerdict' } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/digest:
    post:
      tags: [cryptography]
      summary: Hash data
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
      summary: Batch sign
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/Sign' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Signature' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/verify:
    post:
      tags: [batches]
      summary: Batch verify
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/Verify' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Verdict' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/encrypt:
    post:
      tags: [batches]
      summary: Batch encrypt
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/KeyedEncrypt' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Ciphertext' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/decrypt:
    post:
      tags: [batches]
      summary: Batch decrypt
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/KeyedDecrypt' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Plaintext' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/mac:
    post:
      tags: [batches]
      summary: Batch compute MACs
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/MAC' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Code' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /crypto/v1/keys/batch/macverify:
    post:
      tags: [batches]
      summary: Batch verify MACs
      requestBody:
        required: true
        content: { application/json: { schema: { type: array, maxItems: 1000, items: { $ref: '#/components/schemas/VerifyMAC' } } } }
      responses:
        '200':
          description: One status per request, in order
          content: { application/json: { schema: { type: array, items: { allOf: [ { $ref: '#/components/schemas/ItemStatus' }, { type: object, properties: { body: { $ref: '#/components/schemas/Verdict' } } } ] } } } }
        '400': { $ref: '#/components/responses/Invalid' }
        '401': { $ref: '#/components/responses/Unauthenticated' }
        '403': { $ref: '#/components/responses/Forbidden' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '429': { $ref: '#/components/responses/Throttled' }
  /batch/v1:
    post:
      tags: [batches]
      summary: Run a mixed or nested batch of /crypto/v1 requests
      description: |
        A batch is limited to 1000 requests and 8 nesting levels. Each request is authorized and audited individually.
        Once the responses reach 8 MiB, the remaining requests are skipped with status 413. A list response over 8 MiB
        also gets 413.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: '#/components/schemas/BatchNode' } } }
      responses:
        '200':
          description: The results, structured like the request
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
      description: "An app's API key: `app_id:secret` in base64. /sys/v1/session/auth also accepts a user's email and password."
    session:
      type: http
      scheme: bearer
      description: A session token. The idle timeout is 10 minutes for apps and one day for users.

  parameters:
    Kid: { name: kid, in: path, required: true, schema: { $ref: '#/components/schemas/Id' }, description: Security object ID }
    Now: { name: now, in: query, schema: { type: boolean }, description: 'kmsd only. Erases immediately and for ever, also what is already deleted' }
    ShowDeleted: { name: show_deleted, in: query, schema: { type: boolean }, description: Includes deleted objects that can still be restored }
    Id: { name: id, in: path, required: true, schema: { $ref: '#/components/schemas/Id' } }
    Limit: { name: limit, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Maximum number of items: up to 1000 for keys and approval requests, otherwise 1001' }
    Offset: { name: offset, in: query, schema: { $ref: '#/components/schemas/Count' }, description: Items to skip }
    Start: { name: start, in: query, schema: { type: string }, description: Sort key of the previous page's last item }
    ContinuationToken:
      name: continuation_token
      in: query
      schema: { type: string }
      allowEmptyValue: true
      description: Enables pagination. Send an empty value first, then the previous page's token.
    NumPoints: { name: num_points, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Approximate number of data points; the response may have a few fewer or one more. Each spans whole hours or days. Default 24, maximum 1000.' }
    TopCount: { name: top_count, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'IDs per data point. Default 10, maximum 100.' }
    RangeFrom: { name: range_from, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Unix time within the first data point. Default: one day before `range_to`' }
    RangeTo: { name: range_to, in: query, schema: { $ref: '#/components/schemas/Count' }, description: 'Unix time within the last data point. Default: now' }
    GroupPermissions: { name: group_permissions, in: query, schema: { type: boolean }, description: Return groups as a map to permissions instead of a list }
    WithCounts: { name: with_counts, in: query, schema: { type: boolean }, description: Include each group's object and app counts }

  responses:
    Invalid:
      description: Invalid request; the message identifies the field
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Unauthenticated:
      description: Missing, invalid or unsuitable credentials
      headers: { WWW-Authenticate: { schema: { type: string } } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Forbidden:
      description: Denied by the caller's permissions or address, or the object's operations or state; or `This operation requires approval`
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Missing:
      description: The object does not exist or is hidden from the caller
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Conflict:
      description: The name is taken, or something still depends on the object
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    TooLarge:
      description: The body, batch or multi-part input is too large
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Throttled:
      description: Too many failed logins for this app or user from this address
      headers: { Retry-After: { $ref: '#/components/headers/RetryAfter' } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    Unavailable:
      description: '503: storage has failed, the server is starting, stopping or overloaded, or an audit search timed out. 507: the disk is full.'
      headers: { Retry-After: { $ref: '#/components/headers/RetryAfter' } }
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }
    NotBuiltIn:
      description: kmsd stores Lua plugins but does not run them; the message lists the built-in plugins
      content: { text/plain: { schema: { $ref: '#/components/schemas/Sentence' } } }

  headers:
    RetryAfter: { schema: { type: integer, minimum: 1 }, description: Seconds to wait after 429 or 503 }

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
      description: Client settings, which the server stores but does not interpret
      properties:
        common: { type: object, nullable: true }
        pkcs11: { type: object, nullable: true }
        kmip: { type: object, nullable: true }
        tep: { type: object, nullable: true }
    MigrationPeriod: { type: integer, minimum: 0, maximum: 2592000, default: 0, description: Seconds for which the old secret stays valid }
    SecretSize: { type: integer, minimum: 32, maximum: 256, default: 32, description: Random bytes in the app's secret }
    ObjectType: { type: string, enum: [AES, DES3, RSA, EC, MLDSA, HMAC, SECRET, OPAQUE, CERTIFICATE] }
    Curve: { type: string, enum: [NistP224, NistP256, NistP384, NistP521, SecP256K1, Ed25519, Ed448, X25519, X448] }
    Digest: { type: string, enum: [SHA1, SHA224, SHA256, SHA384, SHA512, SHA3_224, SHA3_256, SHA3_384, SHA3_512] }
    SignatureDigest:
      type: string
      enum: [SHA1, SHA224, SHA256, SHA384, SHA512, SHA3_224, SHA3_256, SHA3_384, SHA3_512, SSL3]
      description: SSL3 is the MD5+SHA-1 digest of TLS 1.0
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
    SecondFactor:
      type: object
      properties:
        code: { type: string, description: A TOTP code or a recovery code }
        ticket: { type: string, description: 'For a login that completes an enrollment: the ticket from /sys/v1/totp/enroll' }
    TOTPEnrollment:
      type: object
      required: [secret, uri, qr, ticket]
      properties:
        secret: { type: string, description: Base32 }
        uri: { type: string, description: The otpauth URI }
        qr: { type: array, items: { type: string, pattern: '^[01]+$' }, description: The rows of the URI's QR code; 1 is dark }
        ticket: { type: string }
    Session:
      type: object
      required: [token_type, expires_in, access_token, entity_id]
      properties:
        token_type: { type: string, enum: [Bearer] }
        expires_in: { type: integer, minimum: 1, description: Idle timeout in seconds }
        access_token: { type: string, minLength: 86 }
        recovery_codes: { type: array, items: { type: string }, description: Present if the login completed an enrollment }
        recovery_codes_left: { type: integer, description: Present if the login used a recovery code }
        credential_valid_until: { type: string, example: 20270101T120000Z, description: Present if a reset has replaced this API key }
        entity_id: { $ref: '#/components/schemas/Id' }
        allowed_mfa_methods: { type: array, items: { type: string } }
    ConsoleSession:
      type: object
      required: [token_type, expires_in, ends_in, access_token, entity_id]
      properties:
        token_type: { type: string, enum: [Bearer] }
        expires_in: { type: integer, minimum: 1, description: Idle timeout in seconds }
        ends_in: { type: integer, minimum: 1, description: Seconds until the session expires regardless of activity }
        access_token: { type: string, minLength: 43, maxLength: 43 }
        api_endpoint: { type: string, example: 'https://kms.example.com:8443', description: The URL for apps; present only with `console.listen` }
        recovery_codes: { type: array, items: { type: string }, description: Present if the login completed an enrollment }
        recovery_codes_left: { type: integer, description: Present if the login used a recovery code }
        entity_id: { $ref: '#/components/schemas/Id' }
    Account:
      type: object
      required: [acct_id, name]
      properties:
        acct_id: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        totp_required: { type: boolean, description: All users need a second factor }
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
        totp_required: { type: boolean, description: All users need a second factor }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
    AccountChange:
      type: object
      properties:
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        totp_required: { type: boolean, description: All users need a second factor }
        custom_metadata: { $ref: '#/components/schemas/CustomMetadata' }
        client_configurations: { $ref: '#/components/schemas/ClientConfigurations' }
    AccountUsage:
      type: object
      required: [num_operations, num_app, num_group, num_sobj, num_plugin, num_user]
      properties:
        num_operations: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'Total cryptographic operations, excluding denied requests' }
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
      description: Each user has one role flag and one state flag, plus PENDINGINVITE while invited
    GroupRoles:
      type: object
      additionalProperties: { type: array, minItems: 1, items: { type: string, enum: [GROUPADMINISTRATOR, GROUPAUDITOR] } }
      description: Roles by group ID
    Password: { type: string, minLength: 8, maxLength: 1024, description: Length is measured in bytes }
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
        totp_enabled: { type: boolean }
        password_set_by_administrator: { type: boolean, description: True until the user chooses another password; then absent }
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
        continuation_token: { type: string, minLength: 1, description: 'Token for the next page, if any' }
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
            user_password: { allOf: [ { $ref: '#/components/schemas/Password' } ], description: Only for users who belong to no other account }
            mod_groups: { $ref: '#/components/schemas/GroupRoles' }
            del_groups:
              description: A list of group IDs, or a map whose values are ignored
              oneOf:
                - { type: array, items: { $ref: '#/components/schemas/Id' } }
                - { type: object, additionalProperties: { type: array, items: { type: string } } }
    Email: { type: string, format: email, maxLength: 254, description: 'Case-insensitive. Must contain @, and no whitespace, colons or control characters.' }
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
      description: Account IDs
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
        approvers_with_assigned_password: { type: array, items: { $ref: '#/components/schemas/Id' }, description: 'Approvers whose password an administrator chose; absent if there are none' }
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
      description: The required approvers. Set exactly one of `quorum`, `user` and `app`.
      properties:
        user: { $ref: '#/components/schemas/Id' }
        app: { $ref: '#/components/schemas/Id' }
        quorum:
          type: object
          required: [members]
          properties:
            n: { type: integer, minimum: 1, maximum: 100, description: 'Required approvals. Default: all members' }
            members: { type: array, minItems: 1, maxItems: 100, items: { $ref: '#/components/schemas/ApprovalPolicy' }, description: 'At most 4 nesting levels, without duplicate approvers' }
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
          description: The new policy. `remove` or an empty object removes the policy.
          anyOf: [ { $ref: '#/components/schemas/ApprovalPolicy' }, { type: string, enum: [remove] }, { type: object, maxProperties: 0 } ]
        client_configurations: { $ref: '#/components/schemas/ClientConfigurations' }
    NewGroup:
      allOf: [ { $ref: '#/components/schemas/GroupChange' }, { type: object, required: [name] } ]
    GroupsOfApp:
      description: A list of group IDs (grants all permissions), or a map from group IDs to permissions
      oneOf:
        - { type: array, items: { $ref: '#/components/schemas/Id' } }
        - { type: object, additionalProperties: { type: array, items: { $ref: '#/components/schemas/Permission' } } }
    AppRole: { type: string, enum: [crypto, admin], description: 'An admin app manages groups, apps and plugins. Only administrators can create one.' }
    AddressPolicy:
      description: Allowed client addresses
      oneOf:
        - { type: string, enum: [allow_all] }
        - type: object
          required: [whitelist]
          properties:
            whitelist: { type: array, maxItems: 256, items: { type: string, example: 10.0.0.0/8 }, description: IPv4 or IPv6 addresses and CIDR ranges; host bits must be zero }
    TrustedAuthority:
      type: object
      required: [subject, ca_certificate]
      properties:
        ca_certificate: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: DER }
        check_revocation: { type: boolean, enum: [false] }
        subject:
          description: The subject that client certificates must match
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
        secret: { type: string, nullable: true, minLength: 43, maxLength: 512, pattern: '^[!-9;-~]*$', description: 'At least 16 distinct characters, or null to generate a secret' }
        certificate: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: 'The exact TLS client certificate, in DER' }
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
        lastused_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: Last activity or login; 19700101T000000Z means never }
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
    ReportText: { type: string, maxLength: 256, description: 'Untrusted text of at most 256 bytes. Control characters become spaces.' }
    UnixTime: { type: integer, minimum: 0, maximum: 253402300799 }
    ReportRole: { type: string, enum: [server, renewer] }
    Standing: { type: string, enum: [current, stale, failing, silent] }
    StandingCounts:
      type: object
      required: [current, stale, failing, silent]
      additionalProperties: { $ref: '#/components/schemas/Count' }
    ReportedChallenges:
      type: object
      description: The HTTP-01 challenges that the server answers
      required: [thumbprint, new_names]
      properties:
        thumbprint: { $ref: '#/components/schemas/ReportText' }
        new_names: { type: array, maxItems: 10000, items: { $ref: '#/components/schemas/ReportText' }, description: Names that have no certificate yet }
    ReportedSite:
      type: object
      required: [key, name, state, failure]
      properties:
        key: { $ref: '#/components/schemas/ReportText' }
        name: { $ref: '#/components/schemas/ReportText' }
        serial: { $ref: '#/components/schemas/ReportText' }
        not_before: { $ref: '#/components/schemas/UnixTime' }
        not_after: { $ref: '#/components/schemas/UnixTime' }
        public_key: { $ref: '#/components/schemas/ReportText' }
        state: { $ref: '#/components/schemas/ReportText' }
        failure: { type: boolean }
        cause: { $ref: '#/components/schemas/ReportText' }
        key_type: { allOf: [ { $ref: '#/components/schemas/ReportText' } ], description: 'For example, P-384 or RSA-3072' }
        key_families: { allOf: [ { $ref: '#/components/schemas/ReportText' } ], description: 'The families that the server could change the key to, as in `EC RSA MLDSA`' }
        service: { allOf: [ { $ref: '#/components/schemas/ReportText' } ], description: The program that serves the site. Absent for NGINX. }
        own_certificate: { type: boolean, description: The server does not take its certificate from the stored chain }
        self_renewed: { type: boolean, description: The server has adopted the site with a renewal of its own }
        fallback: { type: boolean, description: A second KMS signs with its key during an outage }
        unproven: { type: boolean, description: No order of the renewer has succeeded with the current names and settings }
        proven_at: { $ref: '#/components/schemas/UnixTime' }
    ServerReport:
      type: object
      required: [role, host, version, sites]
      properties:
        role: { $ref: '#/components/schemas/ReportRole' }
        host: { type: string, minLength: 1, maxLength: 256 }
        version: { $ref: '#/components/schemas/ReportText' }
        sites: { type: array, maxItems: 5000, items: { $ref: '#/components/schemas/ReportedSite' } }
        challenges: { $ref: '#/components/schemas/ReportedChallenges' }
        starts: { type: boolean, description: Whether NGINX would start again. Absent if that was not tested. }
        lacks_nginx: { type: boolean, description: The machine has only services }
        second_kms: { $ref: '#/components/schemas/SecondKMSs' }
        unmanaged_keys: { $ref: '#/components/schemas/UnmanagedKeys' }
        findings: { $ref: '#/components/schemas/ReportedFindings' }
        doubts: { $ref: '#/components/schemas/Doubts' }
    Finding:
      type: object
      required: [question, level, subjects, detail]
      properties:
        kind: { type: string, description: Only a warning or a failure has one }
        question: { type: string, enum: [serving, restart, renewal, failover, backup, access] }
        level: { type: string, enum: [ok, unknown, warning, failure] }
        subjects: { type: array, items: { type: string } }
        detail: { type: string }
        remedy: { type: string }
        parts: { type: array, maxItems: 16, items: { type: string }, description: "What has failed, such as a server's sites" }
    Doubts:
      type: array
      description: Why a server's own status is not ok for its sites, although they have not failed
      maxItems: 32
      items: { $ref: '#/components/schemas/Finding' }
    ReportedFindings:
      type: array
      description: The warnings and failures of the sender's own status. kmsd drops their subjects and remedies.
      maxItems: 32
      items: { $ref: '#/components/schemas/Finding' }
    UnmanagedKeys:
      type: array
      description: SHA-256 of each public key in a KMS that the server's NGINX uses besides its sites, or `unknown`. A full list may lack some.
      maxItems: 64
      items: { $ref: '#/components/schemas/ReportText' }
    SecondKMSs:
      type: array
      description: A server's standbys, nodes and fallbacks
      maxItems: 16
      items:
        type: object
        required: [endpoint]
        properties:
          endpoint: { $ref: '#/components/schemas/ReportText' }
          problem: { $ref: '#/components/schemas/ReportText' }
    Troubles:
      type: array
      description: The ways in which a row can need attention
      items:
        type: object
        required: [id, title, level, remedy]
        properties:
          id: { type: string }
          title: { type: string }
          level: { type: string, enum: [warning, failure] }
          remedy: { type: string }
          summary: { type: array, items: { type: string }, description: The words after a count of one and of many }
    Serving:
      type: object
      required: [server, host, last_report, standing, site]
      properties:
        server: { type: string, description: The app's name }
        host: { $ref: '#/components/schemas/ReportText' }
        last_report: { $ref: '#/components/schemas/UnixTime' }
        standing: { $ref: '#/components/schemas/Standing' }
        site: { $ref: '#/components/schemas/ReportedSite' }
    FleetTable:
      type: object
      required: [sites, servers]
      properties:
        site_troubles: { $ref: '#/components/schemas/Troubles' }
        server_troubles: { $ref: '#/components/schemas/Troubles' }
        sites:
          type: array
          items:
            type: object
            required: [key, names, servers, behind]
            properties:
              key: { type: string }
              group_id: { $ref: '#/components/schemas/Id' }
              group: { type: string }
              names: { type: array, items: { type: string } }
              serial: { type: string, description: Of the stored chain; absent for a placeholder }
              not_after: { type: integer, description: Of the stored chain }
              key_type: { type: string, description: "Of the current certificate, such as P-384" }
              is_chain_outdated: { type: boolean, description: 'A web server has replaced the stored chain, or may have' }
              served_public_key: { type: string, description: "With an outdated chain, the SHA-256 of the served certificate's public key" }
              served_not_after: { type: integer, description: The earliest expiry that a server reports }
              effective_not_after: { type: integer, description: '`served_not_after` if the stored chain is outdated or missing, otherwise `not_after`' }
              renewal: { type: string, enum: [renewer, server, manual] }
              servers: { $ref: '#/components/schemas/StandingCounts' }
              behind: { type: array, items: { type: string }, description: Up to five servers that are not current }
              problem: { type: string }
              proven_at: { type: integer, description: When each name last passed a challenge in one order }
              unused_names: { type: array, maxItems: 100, items: { type: string }, description: The certificate's names that no server block has }
              compromised_at: { type: integer, description: When one of its keys was last declared stolen }
              is_unproven: { type: boolean, description: The renewer has not tested the renewal yet }
              troubles: { type: array, items: { type: string }, description: IDs from `site_troubles` }
              problem_kinds:
                type: array
                description: What `problem` describes
                items: { type: string, enum: [no-renewer, renewer-silent, unshared-renewal, renewal-failed, damaged-chain, placeholder, expiry] }
        servers:
          type: array
          description: One item for each host, and for each server or renewer that has never reported
          items:
            type: object
            required: [name, app_id, role, is_silent, sites]
            properties:
              name: { type: string }
              app_id: { $ref: '#/components/schemas/Id' }
              role: { $ref: '#/components/schemas/ReportRole' }
              group_id: { $ref: '#/components/schemas/Id' }
              group: { type: string }
              host: { $ref: '#/components/schemas/ReportText' }
              version: { $ref: '#/components/schemas/ReportText' }
              last_report: { $ref: '#/components/schemas/UnixTime' }
              is_silent: { type: boolean }
              sites: { $ref: '#/components/schemas/StandingCounts' }
              not_after: { $ref: '#/components/schemas/UnixTime' }
              challenges: { $ref: '#/components/schemas/ReportedChallenges' }
              problem: { type: string, description: Its first failure that concerns no single site }
              starts: { type: boolean, description: Whether its NGINX would start again }
              lacks_nginx: { type: boolean, description: It has only services }
              second_kms: { $ref: '#/components/schemas/SecondKMSs' }
              unmanaged_keys: { $ref: '#/components/schemas/UnmanagedKeys' }
              predates_restore: { type: boolean, description: Its last report has come back with a backup }
              is_ahead: { type: boolean, description: It serves a later certificate than the stored one }
              findings: { $ref: '#/components/schemas/ReportedFindings' }
              doubts: { $ref: '#/components/schemas/Doubts' }
              troubled_sites: { type: array, items: { $ref: '#/components/schemas/ReportedSite' } }
              troubles: { type: array, items: { type: string }, description: IDs from `server_troubles` }
              alert: { type: string, enum: [stale, failing, silent], description: Present if it raises an alert }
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
        doc_count: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'Operations, excluding denied requests' }
        key: { allOf: [ { $ref: '#/components/schemas/Count' } ], description: 'Start of the interval, in Unix milliseconds' }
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
                  key: { allOf: [ { $ref: '#/components/schemas/Id' } ], description: 'App, user, object or group ID' }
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
        visible_groups: { type: array, items: { type: string }, description: 'The only groups whose records the caller can read, which excludes all logins. Absent if it can read the whole log.' }
        archived_before: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: Older routine records are archived. Absent if nothing is archived. }
        management_since: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: 'The time of the oldest management record. Present with archived_before, or if include_routine is false.' }
    AuditTotals:
      type: object
      required: [items, pairs, count]
      properties:
        pairs: { type: integer, description: The number of items without the size limit }
        count: { type: integer, description: The number of matching records }
        items:
          type: array
          items:
            type: object
            required: [count, failed]
            properties:
              object_id: { type: string }
              actor_id: { type: string }
              count: { type: integer }
              failed: { type: integer, description: The records whose severity is not INFO }
    AuditRecord:
      type: object
      required: [action_type, actor_type, actor_id, object_id, acct_id, group_ids, message, severity, time, client_ip, response_time]
      properties:
        action_type: { type: string }
        actor_type: { type: string }
        actor_id: { type: string, nullable: true }
        actor_name: { type: string, description: "The app's name or the user's email at that time. Absent for kmsd itself and for failed logins." }
        object_id: { type: string, nullable: true }
        object_type: { type: string, enum: [SecurityObject, Group, App, User, Plugin, Account, ApprovalRequest], description: 'Like the names, absent in records of kmsd 0.5.0 and earlier' }
        object_name: { type: string, description: "The object's name at that time, if it has one and kmsd found it" }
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
    ApprovalStatus: { type: string, enum: [PENDING, APPROVED, DENIED, FAILED], description: FAILED means that the approved operation returned an error }
    NewApprovalRequest:
      type: object
      required: [method, operation]
      properties:
        method: { type: string, enum: [GET, POST, PUT, PATCH, DELETE] }
        operation: { type: string, maxLength: 2048, pattern: '^/(crypto/v1|sys/v1/(groups|plugins|apps|users))/[!-~]*$', example: /crypto/v1/sign, description: Path and query }
        body: { description: Any JSON value }
        description: { $ref: '#/components/schemas/Description' }
    ApprovalRequest:
      type: object
      required: [request_id, requester, created_at, acct_id, operation, method, approvers, status, reviewers, subjects, expiry]
      properties:
        request_id: { $ref: '#/components/schemas/Id' }
        requester: { $ref: '#/components/schemas/Creator' }
        requester_name: { type: string, description: The user's email or the app's name; absent if deleted }
        created_at: { $ref: '#/components/schemas/Time' }
        acct_id: { $ref: '#/components/schemas/Id' }
        operation: { type: string }
        method: { type: string }
        body: { description: Any JSON value }
        approvers: { type: array, items: { $ref: '#/components/schemas/Creator' } }
        denier: { $ref: '#/components/schemas/Creator' }
        status: { $ref: '#/components/schemas/ApprovalStatus' }
        reviewers: { type: array, items: { $ref: '#/components/schemas/Creator' }, description: Eligible approvers }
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
        digest: { type: string, description: "For a signature, the hash's name and the digest in hexadecimal. A message that is sent whole is shown by its SHA-256" }
        expiry: { $ref: '#/components/schemas/Time' }
        started_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: When the approved request was run; absent until then }
        delivered_once: { type: boolean, description: True if the result can be read only once; otherwise absent }
        approvers_with_assigned_password: { type: array, items: { $ref: '#/components/schemas/Id' }, description: 'Current and proposed approvers whose password an administrator chose; absent if there are none' }
        names: { type: object, additionalProperties: { type: string }, description: 'Names by ID of what the request names and the requester can see. Reviewers also get the names of all reviewers and deciding groups' }
        policies: { type: object, additionalProperties: { type: object }, description: Reviewers only. The current approval policies by group ID }
        current: { type: object, description: Reviewers only. The values that a PATCH would replace }
    ApprovalResult:
      type: object
      required: [status]
      properties:
        status: { type: integer, minimum: 200, maximum: 599, description: HTTP status of the approved operation }
        body: { description: Any JSON value; an error message is a string }
        delivered_once: { type: boolean, description: True if the result holds a secret and was not stored; otherwise absent }
    PluginSource:
      type: object
      description: "Source code or a built-in plugin's name. Code can be invoked only if it contains the line `-- kmsd: native NAME`."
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
      description: A string, or up to 100 strings
      oneOf: [ { type: string }, { type: array, maxItems: 100, items: { type: string } } ]
    CertificateRequest:
      type: object
      description: |
        The plugin returns 400 for certificates that would fail validation: those that outlive the CA certificate,
        violate its name constraints or exceed its extended key usage. The CA must have keyCertSign.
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
      description: Identifies a security object. Set exactly one field.
      properties:
        kid: { $ref: '#/components/schemas/Id' }
        name: { $ref: '#/components/schemas/Name' }
        transient_key: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: The value returned when the transient key was created }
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
        activation_date: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: The object is PreActive until this time. Can be changed only while PreActive. }
        deactivation_date: { type: string, nullable: true, pattern: '^[0-9]{8}T[0-9]{6}Z$', example: 20260102T030405Z, description: When the object becomes Deactivated. Must be in the future and after activation_date. In a PATCH null removes it. }
        rsa: { $ref: '#/components/schemas/RSAOptions' }
    ObjectChange:
      allOf: [ { $ref: '#/components/schemas/ObjectFields' } ]
    NewFields:
      allOf:
        - { $ref: '#/components/schemas/ObjectFields' }
        - type: object
          properties:
            transient: { type: boolean, description: Return the key in `transient_key` instead of storing it. No name is required. }
            state: { type: string, enum: [PreActive, Active], default: Active }
            kcv: { type: string, pattern: '^[0-9A-Fa-f]{6}$', description: Expected key check value }
    NewObject:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [obj_type]
          properties:
            obj_type: { type: string, enum: [AES, DES3, RSA, EC, MLDSA, HMAC] }
            key_size:
              type: integer
              minimum: 8
              maximum: 8192
              description: 'In bits: AES 128, 192, 256; DES3 112, 168; RSA 2048 to 4096, an even number; HMAC 8 to 8192 in steps of 8; EC and MLDSA none'
            pub_exponent: { type: integer, minimum: 3, description: 'RSA public exponent. Default: 65537' }
            elliptic_curve: { $ref: '#/components/schemas/Curve' }
            mldsa: { $ref: '#/components/schemas/MLDSAOptions' }
    MLDSAOptions:
      type: object
      description: Required to generate an MLDSA key. Without OpenSSL 3.5, kmsd returns 400 for generation, import, signing and verification.
      required: [param_set]
      properties:
        param_set: { type: string, enum: [MlDsa44, MlDsa65, MlDsa87] }
    ImportedObject:
      allOf:
        - { $ref: '#/components/schemas/NewFields' }
        - type: object
          required: [obj_type, value]
          properties:
            obj_type: { $ref: '#/components/schemas/ObjectType' }
            value:
              allOf: [ { $ref: '#/components/schemas/Bytes' } ]
              description: 'DER of a private key, SubjectPublicKeyInfo or certificate, or the bytes of a symmetric key. An ML-DSA private key must include its seed. The base64 may have line breaks.'
    Object:
      type: object
      required: [obj_type, key_ops, enabled, public_only]
      properties:
        kid: { allOf: [ { $ref: '#/components/schemas/Id' } ], description: Absent for transient keys }
        name: { $ref: '#/components/schemas/Name' }
        description: { $ref: '#/components/schemas/Description' }
        obj_type: { $ref: '#/components/schemas/ObjectType' }
        key_size: { type: integer, minimum: 0, description: 'In bits; for MLDSA, the size of the public key' }
        elliptic_curve: { $ref: '#/components/schemas/Curve' }
        mldsa: { $ref: '#/components/schemas/MLDSAOptions' }
        key_ops: { $ref: '#/components/schemas/KeyOperations' }
        enabled: { type: boolean }
        state: { $ref: '#/components/schemas/State' }
        origin: { type: string, enum: [FortanixHSM, External, Transient] }
        public_only: { type: boolean }
        never_exportable: { type: boolean }
        pub_key: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: DER SubjectPublicKeyInfo }
        value: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: Present only for exports and certificates }
        transient_key: { $ref: '#/components/schemas/Bytes' }
        group_id: { $ref: '#/components/schemas/Id' }
        acct_id: { $ref: '#/components/schemas/Id' }
        creator: { $ref: '#/components/schemas/Creator' }
        created_at: { $ref: '#/components/schemas/Time' }
        lastused_at: { allOf: [ { $ref: '#/components/schemas/Time' } ], description: Last use; 19700101T000000Z means never }
        activation_date: { $ref: '#/components/schemas/Time' }
        deactivation_date: { $ref: '#/components/schemas/Time' }
        compromise_date: { $ref: '#/components/schemas/Time' }
        scheduled_deletion:
          type: object
          required: [date, was_enabled]
          properties:
            date: { $ref: '#/components/schemas/Time' }
            was_enabled: { type: boolean, description: Cancelling the deletion enables the object }
            delay_seconds: { type: integer, description: The requested waiting period }
            keeps_object: { type: boolean, description: Only the key material is deleted }
            previous: { type: object, description: The attributes before the key material was deleted }
        folded: { type: object, description: 'With `fold`: `versions` and `certificates` (IDs, newest first), `lastused_at` of any version, and the current `certificate` (kid, name, ends, and the ID of its `key`)' }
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
        authority_chain: { type: array, minItems: 1, items: { $ref: '#/components/schemas/Bytes' }, description: "DER certificates, from the statement's signer to the root" }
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
    DeletionSchedule:
      type: object
      properties:
        delay_seconds: { type: integer, minimum: 1, maximum: 31536000, default: 604800 }
    Callers:
      type: array
      items:
        type: object
        description: The ID and name are absent if the caller was deleted, or if you cannot see it.
        required: [lastused_at]
        properties:
          app: { $ref: '#/components/schemas/Id' }
          user: { $ref: '#/components/schemas/Id' }
          name: { type: string }
          lastused_at: { $ref: '#/components/schemas/Time' }
    ChainCheck:
      type: object
      required: [certificates]
      properties:
        certificates: { type: array, minItems: 1, maxItems: 32, items: { type: string, format: byte }, description: DER in any order }
        pub_key: { type: string, format: byte, description: Selects the leaf. }
        current:
          type: object
          description: The object that the chain would replace.
          properties:
            value: { type: string, format: byte }
            custom_metadata: { type: object, additionalProperties: { type: string } }
        allow_downgrade: { type: boolean, description: Records that decision for the agents. }
    ChainVerdict:
      type: object
      required: [value, custom_metadata]
      properties:
        value: { type: string, format: byte }
        custom_metadata: { type: object, additionalProperties: { type: string } }
        downgrade: { type: string, description: Why the chain serves fewer clients. It is absent otherwise. }
        notice: { type: string, description: What was left out. }
    CSRNames:
      type: object
      description: Between 1 and 100 names in total.
      properties:
        dns_names: { type: array, maxItems: 100, items: { type: string, example: www.example.com } }
        ip_addresses: { type: array, maxItems: 100, items: { type: string, example: 192.0.2.1 } }
        replaces: { type: string, format: byte, description: A certificate in DER whose subject the CSR keeps }
    CSR:
      type: object
      required: [csr]
      properties:
        csr: { type: string, description: PEM }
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
            mldsa: { $ref: '#/components/schemas/MLDSAOptions' }
            pub_exponent: { type: integer, minimum: 3 }
            value: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: The new key; generated if omitted }
            deactivate_rotated_key: { type: boolean }

    # --- cryptography -----------------------------------------------------------------------------------------------
    # In each request `key` is needed unless the path names the key, where it is ignored.
    SignatureMode:
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      description: PKCS1_V15 or PSS for RSA keys, `variant` for ML-DSA keys
      properties:
        variant:
          type: string
          enum: [PURE, EXTERNAL_MU]
          description: PURE, the default, signs `data`. EXTERNAL_MU signs the 64-byte message representative of FIPS 204, in `data` or `hash`.
        PKCS1_V15: { type: object }
        PSS: { type: object, properties: { mgf: { $ref: '#/components/schemas/MGF' } } }
    Sign:
      type: object
      description: RSA and ECDSA require `hash_alg`. EdDSA and ML-DSA ignore it.
      properties:
        key: { $ref: '#/components/schemas/Descriptor' }
        hash_alg: { $ref: '#/components/schemas/SignatureDigest' }
        hash: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: The digest to sign. Set either `hash` or `data`. }
        data: { $ref: '#/components/schemas/Bytes' }
        mode: { $ref: '#/components/schemas/SignatureMode' }
        context: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: ML-DSA context string of up to 255 bytes. Only for PURE. }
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
            label: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: OAEP label }
    TagLength: { type: integer, enum: [32, 64, 96, 104, 112, 120, 128], description: In bits; required for GCM }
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
        state: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: Send this with the next part }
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
        alg: { allOf: [ { $ref: '#/components/schemas/Digest' } ], description: 'HMAC digest algorithm. Omit for AES and DES3 keys, which use CMAC.' }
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
        digest: { allOf: [ { $ref: '#/components/schemas/Bytes' } ], description: 'Same as `mac`, for older clients' }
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
        index: { type: integer, minimum: 0, description: The position of the request. Only batch/sign sends it. }
        error: { allOf: [ { $ref: '#/components/schemas/Sentence' } ], description: Replaces `body` on failure }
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
            batch_execution_type: { type: string, enum: [Serial, Unordered], description: A Serial batch skips all items after a failure }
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
              properties: { status: { type: integer, minimum: 200, maximum: 499 }, body: { description: Any JSON value; an error message is a string } }
            Skipped: { type: object, required: [reason], properties: { reason: { type: string } } }
