# Writes a server block for each name that no other block serves.
- name: List the sites
  ansible.builtin.import_tasks: list.yml
- name: Find the names that need a server block
  ansible.builtin.command:
    argv: "{{ ['python3', '-', '/etc/nginx/nginx.conf'] + kms_sites | map('to_json') | list }}"
    stdin: "{{ lookup('ansible.builtin.file', 'server_blocks.py') }}"
  check_mode: false
  register: kms_blocks
  changed_when: false
  failed_when: false
- name: Show why the configuration cannot be read
  ansible.builtin.fail:
    msg: "{{ kms_blocks.stderr | default(kms_blocks.msg, true) }}"
  when: kms_blocks.rc != 0

- name: Change the configuration
  vars:
    kms_files: "{{ (kms_blocks.stdout | default('{}') | from_json).files | default([]) }}"
  block:
    - name: Write the server blocks
      ansible.builtin.template:
        src: site.conf.j2
        dest: "{{ item.path }}"
        mode: "0644"
      loop: "{{ kms_files | selectattr('is_needed') | list }}"
      loop_control:
        label: "{{ item.path }}"
      register: kms_written
    - name: Remove the blocks that hide one of yours
      ansible.builtin.file:
        path: "{{ item.path }}"
        state: absent
      loop: "{{ kms_files | rejectattr('is_needed') | list }}"
      loop_control:
        label: "{{ item.path }}"
      register: kms_removed
    - name: Load the new configuration
      when: not ansible_check_mode and (kms_written is changed or kms_removed is changed)
      block:
        # One failing site must not hold up the others. The last sync reports it.
        - name: Write the files that the blocks name
          ansible.builtin.command: kmsctl nginx sync
          changed_when: true
          failed_when: false
        - name: Test the configuration
          ansible.builtin.command: nginx -t
          changed_when: false
        - name: Reload NGINX
          ansible.builtin.service:
            name: nginx
            state: reloaded
  # NGINX must still start after a failed run.
  rescue:
    - name: Restore the earlier files
      ansible.builtin.copy:
        content: "{{ item.previous }}"
        dest: "{{ item.path }}"
        mode: "0644"
      loop: "{{ kms_files | selectattr('previous') | list }}"
      loop_control:
        label: "{{ item.path }}"
    - name: Remove the new files
      ansible.builtin.file:
        path: "{{ item.path }}"
        state: absent
      loop: "{{ kms_files | rejectattr('previous') | list }}"
      loop_control:
        label: "{{ item.path }}"
    - name: Stop for this server
      ansible.builtin.fail:
        msg: The new server blocks have failed, so the earlier ones are restored.
