# Values that the plays derive from the inventory. Your own settings belong in group_vars/all.yml.
# They come from the renewer's variables, so they are the same on each host, also with --limit.
kms_renewer: "{{ groups.renewer[0] }}"
kms_renewer_environment: "{{ hostvars[kms_renewer].kms_environment }}"

# The names of each site, as a certificate spells them. Python's codec `idna` would turn faß into fass, another domain.
kms_site_names: >-
  {%- set result = [] -%}
  {%- for site in hostvars[kms_renewer].sites -%}
    {%- set names = [] -%}
    {%- for name in ([site] if site is string else site) -%}
      {%- set labels = [] -%}
      {%- for label in name.lower().rstrip('.').split('.') -%}
        {%- set _ = labels.append(label if label.isascii() else 'xn--' ~ label.encode('punycode').decode()) -%}
      {%- endfor -%}
      {%- set _ = names.append(labels | join('.')) -%}
    {%- endfor -%}
    {%- set _ = result.append(names) -%}
  {%- endfor -%}
  {{ result }}

# Each site with its rows of `kmsctl site list`. A new site has none, and a site with an EC and an RSA key has two.
kms_sites: >-
  {%- set rows = kms_site_list.stdout | default('[]', true) | from_json -%}
  {%- set result = [] -%}
  {%- for names in kms_site_names -%}
    {%- set found = [] -%}
    {%- for name in names -%}
      {%- set _ = found or found.extend(rows | selectattr('names', 'contains', name)) -%}
    {%- endfor -%}
    {%- set _ = result.append({'names': names, 'rows': found}) -%}
  {%- endfor -%}
  {{ result }}

# The runs of `kmsctl site add`. A site that adopt has skipped stays with its ACME client, and --acme-server would hand a
# bought certificate to the renewer.
kms_orders: >-
  {%- set skipped = groups.web | map('extract', hostvars) | map(attribute='kms_skipped', default=[]) | flatten
      | map(attribute='site') | list -%}
  {%- set result = [] -%}
  {%- for site in kms_sites if site.rows or not site.names | intersect(skipped) -%}
    {%- for row in site.rows or [{'renewal': 'renewer', 'names': []}] -%}
      {%- set options = ['--json', '--group=' ~ kms_group]
          + (['--key=' ~ row.key] if site.rows | length > 1 else [])
          + (['--acme-server=' ~ acme_server] if row.renewal | default('') == 'renewer' else []) -%}
      {%- set missing = [] -%}
      {%- for name in site.names if name not in row.names and '*.' ~ name.partition('.')[2] not in row.names -%}
        {%- set _ = missing.append(name) -%}
      {%- endfor -%}
      {%- set _ = result.append({'name': site.names[0], 'arguments': options + ['--'] + site.names,
          'is_incomplete': row.serial is not defined or missing | length > 0}) -%}
    {%- endfor -%}
  {%- endfor -%}
  {{ result }}
