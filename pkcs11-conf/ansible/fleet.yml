# Sets up the fleet of nginx.md. The inventory has the web servers in the group `web`, and the renewer in the group
# `renewer`, where root has run `kmsctl login` or `bao login` as an administrator.
# The variables are in group_vars/all.yml.
- name: Set up the renewer
  hosts: renewer
  become: true
  environment: "{{ kms_environment }}"
  gather_facts: false
  tasks:
    - name: Make this machine the group's renewer
      ansible.builtin.command:
        argv: [kmsctl, renewer, setup, --json, "--group={{ kms_group }}", "--acme-email={{ acme_email }}",
               "--acme-server={{ acme_server }}"]
      register: setup
      changed_when: setup.rc == 0 and (setup.stdout | from_json).changed

- name: Connect the web servers
  hosts: web
  become: true
  gather_facts: false
  # The first server's key becomes the group's.
  serial: 1
  tasks:
    - name: Install NGINX and its module
      ansible.builtin.apt:
        name: [nginx, kms-nginx]
    - name: Look for the server's API key
      ansible.builtin.stat:
        path: /etc/kms-pkcs11/api-key
        get_checksum: false
      register: api_key
    - name: Join the group
      when: not api_key.stat.exists
      block:
        - name: Create the server file
          ansible.builtin.command:
            argv: [kmsctl, server, add, "{{ inventory_hostname }}", "--group={{ kms_group }}", --output=-]
          delegate_to: "{{ groups.renewer[0] }}"
          environment: "{{ kms_environment }}"
          register: server_file
          changed_when: true
          no_log: true
        - name: Adopt the server
          ansible.builtin.command:
            argv: [kmsctl, nginx, adopt, --yes, /dev/stdin]
            stdin: "{{ server_file.stdout }}"
          changed_when: true
          no_log: true

- name: Add the sites
  hosts: renewer
  become: true
  environment: "{{ kms_environment }}"
  gather_facts: false
  tasks:
    - name: Generate each key, and get its certificate
      ansible.builtin.command:
        argv: [kmsctl, site, add, --json, "--group={{ kms_group }}", "{{ item }}"]
      loop: "{{ sites }}"
      register: added
      changed_when: added.rc == 0 and (added.stdout | from_json).changed

- name: Serve the sites
  hosts: web
  become: true
  gather_facts: false
  tasks:
    - name: Write the server blocks
      ansible.builtin.template:
        src: site.conf.j2
        dest: /etc/nginx/conf.d/{{ item.item }}.conf
        mode: "0644"
      loop: "{{ hostvars[groups.renewer[0]].added.results }}"
      loop_control:
        label: "{{ item.item }}"
      notify: Reload NGINX
    # It prints a line for each change.
    - name: Write the key references and certificates
      ansible.builtin.command: kmsctl nginx sync --json
      register: sync
      changed_when: sync.stdout != ""
  handlers:
    - name: Reload NGINX
      ansible.builtin.service:
        name: nginx
        state: reloaded
