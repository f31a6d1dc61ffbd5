# Asks adopt what it would do: with the server file if this run has created one, and else with the server's own credential.
- name: Plan the adoption
  ansible.builtin.command:
    argv: >-
      {{ ['kmsctl', 'nginx', 'adopt', '--dry-run', '--json', '--allow-skipped'] + (['/dev/stdin'] if kms_server_file.stdout is defined else [])
         + kms_adopt_options | default([]) }}
    stdin: "{{ kms_server_file.stdout | default(omit) }}"
  check_mode: false
  register: kms_dry_run
  changed_when: false
  failed_when: false
  no_log: true
# Status 5 means that the credential works, and that the server has no TLS site yet.
- name: Read the plan
  ansible.builtin.set_fact:
    kms_plan: "{{ kms_report }}"
    kms_has_no_site: "{{ kms_dry_run.rc == 5 }}"
    kms_is_connected: "{{ kms_dry_run.rc in [0, 5] }}"
    kms_has_plan: "{{ kms_report.notes | length > 0 or 'planned' in kms_report.sites | map(attribute='state') }}"
    kms_skipped: >-
      {{ kms_report.sites | selectattr('state', 'eq', 'skipped') | rejectattr('intended', 'defined') | list }}
  vars:
    kms_report: "{{ kms_dry_run.stdout | from_json if kms_dry_run.stdout else {'sites': [], 'notes': []} }}"
