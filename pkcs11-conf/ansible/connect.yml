# Adopts a web server, or repairs it. Only a missing credential or a key to import needs the administrator.

# A new credential would undo `kmsctl server remove`, also after a break-in.
- name: Look for an installed credential
  ansible.builtin.stat:
    path: /etc/kms-pkcs11/api-key
    get_checksum: false
  register: kms_credential
- name: Test the installed credential
  ansible.builtin.command: kmsctl key list --api-key-file /etc/kms-pkcs11/api-key
  when: kms_credential.stat.exists and inventory_hostname not in kms_reconnect | default('') | string | regex_findall('[\w.-]+')
  check_mode: false
  register: kms_credential_test
  changed_when: false
  failed_when: false
- name: Stop for a server that cannot reach the KMS
  ansible.builtin.fail:
    msg: >-
      {{ kms_credential_test.stderr }}. If the KMS has another address or CA, run the playbook with
      -e kms_reconnect={{ inventory_hostname }}.
  when: kms_credential_test.rc | default(0) == 3
- name: Stop for a server that the KMS does not accept
  ansible.builtin.fail:
    msg: >-
      {{ kms_credential_test.stderr }} If this server was removed, delete it from the inventory. If you trust it, run the
      playbook with -e kms_reconnect={{ inventory_hostname }}.
  when: kms_credential_test.rc | default(0) != 0

# Adopt tests its changes with handshakes. If a template has removed a line, NGINX starts only after the repair.
- name: Try to start NGINX
  ansible.builtin.service:
    name: nginx
    state: started
  failed_when: false
- name: Plan the adoption
  ansible.builtin.import_tasks: plan.yml

- name: Predict the adoption
  ansible.builtin.debug:
    msg: "{{ kms_plan if kms_is_connected else ['The server would get a server file.'] + kms_dry_run.stderr_lines }}"
  when: ansible_check_mode and (kms_has_plan or not kms_is_connected)
  changed_when: true

- name: Repair the server with its own credential
  when: not ansible_check_mode and kms_is_connected and kms_has_plan
  block:
    # This fails, and changes nothing, if a key must be imported. The server then joins again.
    - name: Repair the server
      ansible.builtin.command:
        argv: "{{ ['kmsctl', 'nginx', 'adopt', '--yes', '--allow-skipped'] + kms_adopt_options | default([]) }}"
      throttle: 1
      register: kms_repair
      changed_when: true
      failed_when: false
    - name: Show the repair
      ansible.builtin.debug:
        msg: "{{ kms_repair.stderr_lines + kms_repair.stdout_lines }}"
    - name: Try to start NGINX after the repair
      ansible.builtin.service:
        name: nginx
        state: started
      failed_when: false
- name: Plan what is left
  ansible.builtin.import_tasks: plan.yml
  when: kms_repair is changed

# Without a site, adopt checks this line only if it gets a server file.
- name: Look for the line that loads key references
  ansible.builtin.command: nginx -T
  when: not ansible_check_mode and kms_has_no_site
  register: kms_configuration
  changed_when: false
  failed_when: false
  no_log: true

- name: Decide whether the server must join
  ansible.builtin.set_fact:
    kms_must_join: >-
      {{ kms_has_plan or not kms_is_connected
         or kms_configuration is not skipped and kms_configuration.stdout is not search('load_module +[^ ]*kms_') }}
    # Only with a server file does adopt see whether it can take over from an ACME client.
    kms_may_import: "{{ kms_skipped | selectattr('details.0', 'search', 'kmsctl server add') | list | length > 0 }}"

# The server file is a secret, but the messages of the commands that handle it are not.
- name: Get a server file
  when: not ansible_check_mode and (kms_must_join or kms_may_import)
  block:
    - name: Log in
      ansible.builtin.import_tasks: login.yml
      throttle: 1
    - name: Create the server file
      ansible.builtin.command:
        argv: [kmsctl, server, add, "--group={{ kms_group }}", --output=-, --, "{{ inventory_hostname }}"]
      throttle: 1
      delegate_to: "{{ kms_renewer }}"
      environment: "{{ kms_renewer_environment }}"
      register: kms_server_file
      changed_when: kms_server_file.rc == 0 and kms_must_join
      failed_when: false
      no_log: true
    - name: Show why there is no server file
      ansible.builtin.fail:
        msg: "{{ kms_server_file.stderr | default(kms_server_file.msg, true) }}"
      when: kms_server_file.rc != 0
      ignore_errors: "{{ not kms_must_join }}"

- name: Join the group
  when: kms_server_file.rc | default(1) == 0
  block:
    - name: Plan the adoption with the server file
      ansible.builtin.import_tasks: plan.yml
    # Even without a plan, this ends the file's permission to import. The first server's key becomes the group's.
    - name: Adopt the server
      ansible.builtin.command:
        argv: >-
          {{ ['kmsctl', 'nginx', 'adopt', '--yes', '/dev/stdin'] + (['--allow-skipped'] if kms_skipped else [])
             + kms_adopt_options | default([]) }}
        stdin: "{{ kms_server_file.stdout }}"
      throttle: 1
      register: kms_adoption
      changed_when: kms_adoption.rc == 0 and (kms_must_join or kms_has_plan)
      failed_when: false
      no_log: true
    - name: Show the adoption
      ansible.builtin.debug:
        msg: "{{ kms_server_file.stderr_lines + kms_adoption.stderr_lines + kms_adoption.stdout_lines }}"
      failed_when: kms_adoption.rc != 0
    - name: Start NGINX
      ansible.builtin.service:
        name: nginx
        state: started
