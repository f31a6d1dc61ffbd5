# Logs root in on the renewer, if the inventory has a password and root has no valid session.
- name: Log in as the administrator
  when: hostvars[kms_renewer].kms_password is defined and not ansible_check_mode
  delegate_to: "{{ kms_renewer }}"
  environment: "{{ kms_renewer_environment }}"
  block:
    - name: Test the session
      ansible.builtin.command: kmsctl group list
      register: kms_session
      changed_when: false
      failed_when: false
    - name: Log in
      ansible.builtin.command:
        argv: >-
          {{ ['kmsctl', 'login', '--password-file=-']
             + (['--user=' ~ hostvars[kms_renewer].kms_user] if 'kms_user' in hostvars[kms_renewer] else [])
             + (['--endpoint=' ~ hostvars[kms_renewer].kms_endpoint] if 'kms_endpoint' in hostvars[kms_renewer] else [])
             + (['--ca-file=' ~ hostvars[kms_renewer].kms_ca_file] if 'kms_ca_file' in hostvars[kms_renewer] else []) }}
        stdin: "{{ hostvars[kms_renewer].kms_password }}"
      when: kms_session.rc != 0
      register: kms_login
      changed_when: false
      failed_when: false
      no_log: true
    - name: Show why the login has failed
      ansible.builtin.fail:
        msg: "{{ kms_login.stderr | default(kms_login.msg, true) }}"
      when: kms_session.rc != 0 and kms_login.rc != 0
