name: Bug report
description: Something does not work as the manual says. Report vulnerabilities privately instead.
body:
  - type: textarea
    id: problem
    attributes:
      label: What did you do, what happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of kmsctl doctor
      description: Run it as root on the affected machine. It prints no secrets, but it does print host and key names.
      render: text
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The output of `kmsctl --version` and `nginx -v`, your system, and your KMS.
    validations:
      required: true
