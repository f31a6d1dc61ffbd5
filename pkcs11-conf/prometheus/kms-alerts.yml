# Prometheus alert rules for the module, kmsd and certificate renewal. See monitoring.md.
# An expiry alert needs both: few days left, and a small share of the lifetime.
groups:
  # Each process has its own series. increase() misses what a process counted before its first scrape, so
  # `unless ... offset` adds new series.
  - name: kms-pkcs11
    rules:
      - alert: KMSSignaturesFailing
        expr: >-
          sum without (pid) (increase(kms_pkcs11_sign_errors_total[10m]) > 0
            or (kms_pkcs11_sign_errors_total > 0 unless kms_pkcs11_sign_errors_total offset 10m))
        labels:
          severity: critical
        annotations:
          summary: Signatures of slot {{ $labels.label }} fail on {{ $labels.instance }}. Run kmsctl doctor.
      - alert: KMSRequestsFailing
        expr: >-
          sum without (pid) (increase(kms_pkcs11_failures_total[10m]) > 0
            or (kms_pkcs11_failures_total > 0 unless kms_pkcs11_failures_total offset 10m))
        labels:
          severity: warning
        annotations:
          summary: Requests of slot {{ $labels.label }} fail on {{ $labels.instance }}. Check the KMS.
      - alert: KMSFallbackInUse
        expr: >-
          sum without (pid) (increase(kms_pkcs11_fallback_signatures_total[10m]) > 0
            or (kms_pkcs11_fallback_signatures_total > 0 unless kms_pkcs11_fallback_signatures_total offset 10m))
        labels:
          severity: warning
        annotations:
          summary: Slot {{ $labels.label }} on {{ $labels.instance }} signs with its fallback. Check its own KMS.
      # Only a process that still checks has a current gauge.
      - alert: KMSSlotNotReady
        expr: count without (pid) (kms_pkcs11_ready == 0 and increase(kms_pkcs11_readiness_checks_total[10m]) > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Slot {{ $labels.label }} on {{ $labels.instance }} is not ready to sign. See NGINX's error log.
      - alert: KMSLoginRejected
        expr: >-
          sum without (pid) (increase(kms_pkcs11_refused_logins_total[10m]) > 0
            or (kms_pkcs11_refused_logins_total > 0 unless kms_pkcs11_refused_logins_total offset 10m))
        labels:
          severity: warning
        annotations:
          summary: The KMS rejects the credential of slot {{ $labels.label }} on {{ $labels.instance }}.
      - alert: KMSRequestsSlow
        expr: histogram_quantile(0.99, sum without (pid) (rate(kms_pkcs11_request_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Over 1% of the requests of slot {{ $labels.label }} on {{ $labels.instance }} take over a second.

  - name: kmsd
    rules:
      - alert: KmsdDown
        expr: up{job="kmsd"} == 0 or kmsd_ready == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: kmsd on {{ $labels.instance }} is unreachable or not ready.
      - alert: KmsdOverloaded
        expr: increase(kmsd_requests_refused_total[10m]) > 0 or increase(kmsd_connections_refused_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: kmsd on {{ $labels.instance }} rejects clients because of a limit.
      - alert: KmsdDiskLow
        expr: kmsd_disk_free_bytes / kmsd_disk_bytes < 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of kmsd on {{ $labels.instance }} is over 90% full. Archive the audit log.
      - alert: KmsdAuditNotForwarded
        expr: kmsd_audit_forward_stalled == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: kmsd on {{ $labels.instance }} cannot forward its audit log. Run journalctl -u kmsd.
      - alert: KmsdAuditGap
        expr: kmsd_audit_forward_lost_records_total > 0
        labels:
          severity: warning
        annotations:
          summary: The forwarded audit log of kmsd on {{ $labels.instance }} has a gap. Run journalctl -u kmsd.
      - alert: KmsdBackupFailed
        expr: kmsd_backup_failed == 1
        labels:
          severity: warning
        annotations:
          summary: The last backup of kmsd on {{ $labels.instance }}, or its copy, failed or is damaged. Run kmsctl status.
      - alert: KmsdBackupMissing
        expr: time() - kmsd_backup_last_copy_timestamp_seconds > 36 * 3600
        labels:
          severity: warning
        annotations:
          summary: kmsd on {{ $labels.instance }} has no tested backup elsewhere from the last 36 hours. Run kmsd backup --copy-to FOLDER.
      - alert: KmsdServerCertificateExpiring
        expr: >-
          (kmsd_tls_certificate_end_timestamp_seconds > 0) - time() < 10 * 86400
            unless kmsd_tls_certificate_end_timestamp_seconds - time()
              >= 0.15 * (kmsd_tls_certificate_end_timestamp_seconds - kmsd_tls_certificate_start_timestamp_seconds)
        labels:
          severity: warning
        annotations:
          summary: The server certificate of kmsd on {{ $labels.instance }} expires soon.
      - alert: KmsdStoredCertificateExpiring
        expr: >-
          kmsd_stored_certificate_expiry_timestamp_seconds - time() < 10 * 86400
            unless kmsd_stored_certificate_expiring == 0
        labels:
          severity: warning
        annotations:
          summary: A certificate stored on {{ $labels.instance }} expires soon. Renew or disable it.
      - alert: KmsdWebServerUnhealthy
        expr: sum without (state) (kmsd_fleet_servers{state=~"stale|failing|silent"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} web servers of {{ $labels.instance }} are stale, failing or silent. Run kmsctl server list."
      - alert: KmsdRenewerUnhealthy
        expr: sum without (state) (kmsd_fleet_renewers{state=~"failing|silent|missing"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A renewer of {{ $labels.instance }} fails, has stopped or is missing. Run kmsctl site list.

  - name: kms-renewal
    rules:
      - alert: KMSRenewalFailed
        expr: kms_renewal_success == 0
        labels:
          severity: warning
        annotations:
          summary: The last renewal run for {{ $labels.key }} failed on {{ $labels.instance }}.
      - alert: KMSRenewalNotRunning
        expr: time() - kms_renewal_last_run_timestamp_seconds > 36 * 3600
        labels:
          severity: warning
        annotations:
          summary: Renewal of {{ $labels.key }} has not run on {{ $labels.instance }} for 36 hours. Check its timer.
      - alert: KMSRenewalOverdue
        expr: >-
          kms_renewal_certificate_expiry_timestamp_seconds - time() < 10 * 86400
            unless kms_renewal_certificate_expiry_timestamp_seconds - time()
              >= 0.15 * (kms_renewal_certificate_expiry_timestamp_seconds - kms_renewal_certificate_start_timestamp_seconds)
        labels:
          severity: warning
        annotations:
          summary: The newest certificate of {{ $labels.key }} expires soon.
      - alert: KMSDeployFailed
        expr: kms_deploy_success == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Deployment of {{ $labels.key }} fails on {{ $labels.instance }}.
      - alert: KMSDeployNotRunning
        expr: time() - kms_deploy_last_run_timestamp_seconds > 30 * 60
        labels:
          severity: warning
        annotations:
          summary: Deployment of {{ $labels.key }} has not run on {{ $labels.instance }} for 30 minutes. Check its timer.
      - alert: KMSDeployedCertificateExpiring
        expr: >-
          kms_deploy_certificate_expiry_timestamp_seconds - time() < 5 * 86400
            unless kms_deploy_certificate_expiry_timestamp_seconds - time()
              >= 0.1 * (kms_deploy_certificate_expiry_timestamp_seconds - kms_deploy_certificate_start_timestamp_seconds)
        labels:
          severity: critical
        annotations:
          summary: The certificate of {{ $labels.key }} on {{ $labels.instance }} expires soon.
