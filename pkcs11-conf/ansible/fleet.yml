# Sets up the fleet of nginx.md. The inventory has the web servers in the group `web`, and the renewer in the group
# `renewer`. The variables are in group_vars/all.yml.
- name: Set up the renewer
  hosts: renewer
  become: true
  environment: "{{ kms_environment }}"
  gather_facts: false
  vars_files: [derived.yml]
  tasks:
    - name: Check the names of the sites
      ansible.builtin.import_tasks: names.yml
    - name: Log in
      ansible.builtin.import_tasks: login.yml
    - name: Look for the renewer's folder
      ansible.builtin.stat:
        path: /var/lib/kms-renewer
      register: kms_renewer_folder
    - name: Find the settings of each group
      ansible.builtin.find:
        paths: /var/lib/kms-renewer
        patterns: renewer.json
        recurse: true
        depth: 2
      when: kms_renewer_folder.stat.exists
      register: kms_settings_files
    # They can have the password of a proxy.
    - name: Read the settings
      ansible.builtin.slurp:
        src: "{{ item }}"
      loop: "{{ kms_settings_files.files | default([]) | map(attribute='path') | list }}"
      register: kms_settings
      no_log: true
    - name: Compare them with the variables
      ansible.builtin.set_fact:
        kms_is_set_up: >-
          {{ kms_settings.results | map(attribute='content') | map('b64decode') | map('from_json')
             | selectattr('group', 'eq', kms_group | string) | selectattr('email', 'eq', acme_email)
             | selectattr('acmeServer', 'eq', acme_server) | list | length > 0 }}
    - name: Predict the setup
      ansible.builtin.debug:
        msg: The renewer would be set up for {{ acme_server }}, and the sites would use that CA.
      when: ansible_check_mode and not kms_is_set_up
      changed_when: true
    # A renewer that has its settings works without the administrator, so an expired login (status 4) is no failure.
    - name: Make this machine the group's renewer
      ansible.builtin.command:
        argv: [kmsctl, renewer, setup, --json, "--group={{ kms_group }}", "--acme-email={{ acme_email }}",
               "--acme-server={{ acme_server }}"]
      when: not ansible_check_mode
      register: kms_setup
      changed_when: kms_setup.rc == 0 and (kms_setup.stdout | from_json).changed
      failed_when: kms_setup.rc != 0 and not (kms_setup.rc == 4 and kms_is_set_up)

- name: Connect the web servers
  hosts: web
  become: true
  gather_facts: false
  vars_files: [derived.yml]
  tasks:
    - name: Check the names of the sites
      ansible.builtin.import_tasks: names.yml
    - name: Install NGINX and its module
      ansible.builtin.apt:
        name: [nginx, kms-nginx]
      register: kms_packages
    - name: Connect the server
      ansible.builtin.import_tasks: connect.yml
      when: not (ansible_check_mode and kms_packages is changed)

# A new site gets only its block for port 80 here, so that the CA's challenge has a listener.
- name: Prepare the web servers
  hosts: web
  become: true
  gather_facts: false
  vars_files: [derived.yml]
  tasks:
    - name: Update the server blocks
      ansible.builtin.import_tasks: blocks.yml
      when: not ansible_check_mode

- name: Announce the sites
  hosts: renewer
  become: true
  environment: "{{ kms_environment }}"
  gather_facts: false
  vars_files: [derived.yml]
  tasks:
    - name: List the sites
      ansible.builtin.import_tasks: list.yml
    - name: Predict the orders
      ansible.builtin.debug:
        msg: "{{ item.name }} would get a certificate."
      loop: "{{ kms_orders | selectattr('is_incomplete') | list if ansible_check_mode else [] }}"
      loop_control:
        label: "{{ item.name }}"
      changed_when: true
    # For a new name, this stops before the order, because the servers do not answer its challenge yet.
    - name: Generate each key, and publish its names
      ansible.builtin.command:
        argv: "{{ ['kmsctl', 'site', 'add', '--wait=0s'] + item.arguments }}"
      loop: "{{ [] if ansible_check_mode else kms_orders }}"
      loop_control:
        label: "{{ item.name }}"
      register: kms_announced
      changed_when: kms_announced.rc == 0 and (kms_announced.stdout | from_json).changed
      failed_when: false

- name: Answer the CA's challenges
  hosts: web
  become: true
  gather_facts: false
  tasks:
    - name: Fetch the new names
      ansible.builtin.command: kmsctl nginx sync --json
      when: not ansible_check_mode
      register: kms_sync
      changed_when: kms_sync.stdout != ""
      # One failing site must not hold up the others. The last sync reports it.
      failed_when: false

- name: Get the certificates
  hosts: renewer
  become: true
  environment: "{{ kms_environment }}"
  gather_facts: false
  tasks:
    # Status 6 means that the CA was asked already.
    - name: Order each missing certificate
      ansible.builtin.command:
        argv: "{{ ['kmsctl', 'site', 'add'] + item.arguments }}"
      loop: "{{ kms_announced.results | rejectattr('rc', 'in', [0, 6]) | map(attribute='item') | list }}"
      loop_control:
        label: "{{ item.name }}"
      register: kms_ordered
      changed_when: kms_ordered.rc == 0
      failed_when: false

- name: Serve the sites
  hosts: web
  become: true
  gather_facts: false
  vars_files: [derived.yml]
  tasks:
    - name: Update the server blocks
      when: not (ansible_check_mode and kms_packages is changed)
      block:
        - name: Update the server blocks
          ansible.builtin.import_tasks: blocks.yml
        - name: Show the names that other blocks serve
          ansible.builtin.debug:
            msg: "{{ (kms_blocks.stdout | from_json).notes }}"
          when: (kms_blocks.stdout | from_json).notes | length > 0
    - name: Write the key references and certificates
      ansible.builtin.command: kmsctl nginx sync --json
      when: not ansible_check_mode
      register: kms_sync
      changed_when: kms_sync.stdout != ""
      # A failure of all servers would end the playbook before it has shown the failed orders.
      failed_when: false

- name: Report the failures
  hosts: renewer:web
  gather_facts: false
  tasks:
    - name: Fail for each order and sync that has failed
      ansible.builtin.fail:
        msg: "{{ kms_failures[item].stderr }}"
      # Ansible prints each failed item in full, so the items are only numbers.
      loop: "{{ range(kms_failures | length) | list }}"
      loop_control:
        label: "{{ kms_failures[item].item.name | default('sync') }}"
      vars:
        kms_failures: >-
          {{ (kms_announced.results | default([]) | selectattr('rc', 'eq', 6) | list
              + kms_ordered.results | default([]) + [kms_sync | default({})])
             | selectattr('rc', 'defined') | rejectattr('rc', 'eq', 0) | list }}
    - name: Fail for each site whose key stays on disk
      ansible.builtin.fail:
        msg: "Adopt has skipped {{ item.site }}. {{ item.details | join(' ') }} If that is intended, add --except to kms_adopt_options."
      loop: "{{ kms_skipped | default([]) }}"
      loop_control:
        label: "{{ item.site }}"
