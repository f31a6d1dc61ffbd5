# Adopts a web server, or repairs it. Only a missing credential or a key to import needs the administrator.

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
        argv: "{{ ['kmsctl', 'nginx', 'adopt', '--yes'] + kms_adopt_options | default([]) }}"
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
    - name: Create the server file
      ansible.builtin.command:
        argv: [kmsctl, server, add, "--group={{ kms_group }}", --output=-, --, "{{ inventory_hostname }}"]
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
    # Even without a plan, this ends the file's permission to import.
    - name: Adopt the server
      ansible.builtin.command:
        argv: "{{ ['kmsctl', 'nginx', 'adopt', '--yes', '/dev/stdin'] + kms_adopt_options | default([]) }}"
        stdin: "{{ kms_server_file.stdout }}"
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

- name: Report the sites whose keys stay on disk
  ansible.builtin.fail:
    msg: "Adopt has skipped {{ item.site }}. {{ item.details | join(' ') }}"
  loop: "{{ kms_skipped | default([]) }}"
  loop_control:
    label: "{{ item.site }}"
  ignore_errors: true
