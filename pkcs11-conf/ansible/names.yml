# The names go into commands, file names and NGINX's configuration.
- name: Check the names of the sites
  ansible.builtin.assert:
    that:
      - kms_site_names | reject | list | length == 0
      - kms_invalid_names | length == 0
    fail_msg: "Each entry of `sites` must be a host name, or a list of host names. Invalid: {{ kms_invalid_names }}"
    quiet: true
  vars:
    kms_name_pattern: '([*][.])?[a-z0-9_:][a-z0-9_:.-]*\Z'
    kms_invalid_names: "{{ kms_site_names | flatten | reject('match', kms_name_pattern) | list }}"
