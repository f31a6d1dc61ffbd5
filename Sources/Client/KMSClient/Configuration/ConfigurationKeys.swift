package import KMSSupport
internal import KMSTransport

/// The keys of the configuration file, one row each. A new key is a row here, in the sample and in configuration.md;
/// the tests compare the three.
package enum ConfigurationKeys {
    /// Keys that describe a slot: at the top level for the only slot, or as the default of every `[[slot]]`.
    package static var slot: [ConfigurationKey<Configuration.Slot>] {
        token + approvals + connection + trust + client + BackendTable.settings
    }

    private static var token: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey("label", .text(SlotRules.label), standard: "\"Fortanix Token\""),
            ConfigurationKey("serial_number", .text(SlotRules.serialNumber), standard: "a hash of endpoint and label"),
            ConfigurationKey("backend", .text(SlotRules.backend), standard: "\"fortanix\""),
            ConfigurationKey("keys", .texts(SlotKeyNames.set), standard: "all listed keys", group: .keys),
            ConfigurationKey(
                "cache_ttl", .number(0...86_400) { slot, seconds, _ in slot.cacheSeconds = seconds }, standard: "60",
                unit: "seconds"),
            ConfigurationKey(
                "retry_timeout_millis", .number(1...3_600_000) { slot, limit, _ in slot.deadlineMilliseconds = limit },
                standard: "10000", unit: "milliseconds"),
            ConfigurationKey(
                "max_concurrent_requests_per_slot",
                .number(0...65_536) { slot, limit, _ in slot.maximumConcurrentRequests = limit }, standard: "0",
                unit: "requests"),
            ConfigurationKey(
                "max_signatures_per_second",
                .number(0...1_000_000) { slot, limit, _ in slot.maxSignaturesPerSecond = limit }, standard: "0",
                unit: "signatures"),
            ConfigurationKey(
                "batch_signatures", .flag { slot, isOn, _ in slot.batchesSignatures = isOn }, standard: "true"),
            ConfigurationKey(
                "verify_signatures", .choice { (slot, which: VerifiedSignatures) in slot.verifiedSignatures = which },
                standard: "\"auto\""),
            ConfigurationKey(
                "session_keys", .text(SlotRules.sessionKeys), standard: "\"kms\"",
                effective: { $0.hasLocalSessionKeys ? "\"local\"" : "\"kms\"" }),
            ConfigurationKey("fallback", .text { slot, label, _ in slot.fallback = label }, standard: "none"),
            ConfigurationKey("certificates", .text(SlotRules.certificates), standard: "none"),
            ConfigurationKey("object_dir", .text(SlotRules.objectDirectory), standard: "none"),
            ConfigurationKey(
                "list_all_key_types", .flag { slot, isOn, _ in slot.listsAllKeyTypes = isOn }, standard: "false"),
            ConfigurationKey(
                "exact_key_ops", .flag { slot, isOn, _ in slot.defaultUsages = isOn ? .none : .all }, standard: "none"),
            ConfigurationKey(
                "fake_rsa_x9_31_keygen_support", .flag { slot, isOn, _ in slot.imitatesX931 = isOn }, standard: "false"),
        ]
    }

    private static var approvals: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey(
                ApprovalWait.setting + ".enabled", .flag { slot, isOn, _ in slot.approvalWait.isEnabled = isOn },
                standard: "false"),
            ConfigurationKey(
                ApprovalWait.setting + ".poll_interval_secs",
                .number(1...3_600) { slot, seconds, _ in slot.approvalWait.pollSeconds = seconds }, standard: "5",
                unit: "seconds"),
            ConfigurationKey(
                ApprovalWait.setting + ".max_wait_for_secs",
                .number(1...2_592_000) { slot, seconds, _ in slot.approvalWait.maxSeconds = seconds }, standard: "600",
                unit: "seconds"),
        ]
    }

    private static var connection: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey(
                "api_endpoint", .text(SlotRules.endpoint), standard: "none", group: .endpoints,
                effective: { $0.defaultEndpoint.map { "\"\($0)\"" } ?? "none" }),
            ConfigurationKey("endpoints", .texts(SlotRules.endpoints), standard: "none", group: .endpoints),
            ConfigurationKey(
                "endpoint_choice", .choice { (slot, choice: EndpointChoice) in slot.endpointChoice = choice },
                standard: "by backend", effective: { "\"\($0.endpointChoice.rawValue)\"" }),
            ConfigurationKey(
                "failover_timeout_millis",
                .number(10...600_000) { slot, limit, _ in slot.failoverMilliseconds = limit }, standard: "2000",
                unit: "milliseconds"),
            ConfigurationKey(
                "keep_ready_interval", .number(0...3_600) { slot, seconds, _ in slot.keepReadySeconds = seconds },
                standard: "35", unit: "seconds"),
            ConfigurationKey(
                "proxy", .text(SlotRules.proxy), standard: "HTTPS_PROXY", isSecret: true,
                effective: { $0.proxy.address == nil ? "none" : $0.proxy.quotedAddress }),
            ConfigurationKey(
                "no_proxy", .texts(SlotRules.exceptions), standard: "NO_PROXY",
                effective: { $0.proxy.exceptions.isEmpty ? "none" : $0.proxy.quotedExceptions }),
        ]
    }

    private static var trust: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey(
                "ca_certs_file", .text(SlotRules.authorityFile), standard: "system trust store", group: .authorities,
                effective: { $0.tls.authorities == nil ? "system trust store" : "none" }),
            ConfigurationKey("ca_certs_dir", .text(SlotRules.authorityFolder), standard: "none", group: .authorities),
            ConfigurationKey("ca_certs", .text(SlotRules.authorities), standard: "none", group: .authorities),
            ConfigurationKey(
                "ca_certs_system", .flag { slot, isOn, _ in slot.tls.addsSystemAuthorities = isOn },
                standard: "true unless CA certificates are configured", group: .authorities,
                effective: { $0.tls.needsSystemAuthorities ? "true" : "false" }),
            ConfigurationKey("pinned_public_keys", .texts(SlotRules.pins), standard: "none"),
            ConfigurationKey(
                "min_tls_version",
                .choice { (slot, version: TLSOptions.Version) in slot.tls.minimumVersion = version },
                standard: "\"1.2\""),
            ConfigurationKey("tls_server_name", .text(SlotRules.serverName), standard: "the endpoint's host"),
        ]
    }

    private static var client: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey("api_key", .text(SlotRules.apiKey), standard: "none", group: .credential, isSecret: true),
            // Read together, by `SlotRules.client`.
            ConfigurationKey("cert_file", .text { _, _, _ in }, standard: "none", group: .client),
            ConfigurationKey("key_file", .text { _, _, _ in }, standard: "none", group: .client),
        ]
    }

    /// Keys of `[log]`.
    package static var log: [ConfigurationKey<LogSettings>] {
        [
            ConfigurationKey("level", .text(LogRules.level), standard: "\"warn\""),
            ConfigurationKey(
                "stderr", .flag { log, isOn, _ in log.usesStandardError = isOn },
                standard: "true unless system or file is set",
                effective: { $0.writesStandardError ? "true" : "false" }),
            ConfigurationKey("system", .flag { log, isOn, _ in log.usesSystemLog = isOn }, standard: "false"),
            ConfigurationKey("system_socket", .text(LogRules.systemSocket), standard: "\"/dev/log\""),
            ConfigurationKey("file", .file(logFile), standard: "none"),
            ConfigurationKey(
                "slow_call_millis", .number(0...3_600_000) { log, limit, _ in log.slowMilliseconds = limit },
                standard: "2000", unit: "milliseconds"),
            ConfigurationKey("counters_dir", .text(LogRules.countersDirectory), standard: "none"),
            ConfigurationKey(
                "counters_interval", .number(1...86_400) { log, seconds, _ in log.countersSeconds = seconds },
                standard: "60", unit: "seconds"),
        ]
    }

    /// Keys of `[log.file]`.
    package static var logFile: [ConfigurationKey<LogSettings>] {
        [
            ConfigurationKey("path", .text(LogRules.file), standard: "none"),
            ConfigurationKey(
                "file_size_kb", .number(0...1_048_576) { log, size, _ in log.file?.rotationBytes = size * 1_024 },
                standard: "0", unit: "KiB"),
            ConfigurationKey(
                "max_files", .number(0...1_000) { log, count, _ in log.file?.keptFiles = count }, standard: "5",
                unit: "files"),
        ]
    }

    /// What else the vendor's file may hold. Refusing it would stop a working installation for nothing.
    package static var vendor: [ConfigurationKey<Configuration.Slot>] {
        [
            ("h2_num_connections", "connections are opened as needed"),
            ("signing_aes_key_as_hmac", "keys keep their type"),
            ("prevent_duplicate_opaque_objects", "each new data object is stored"),
            ("opaque_objects_are_not_certificates", "opaque objects are data"),
            // Of DSM Accelerator, which keeps keys on the client's machine.
            ("availability", "every key stays in the KMS"),
            ("unwrapping_keys", "every key stays in the KMS"),
        ].map { ConfigurationKey($0, .ignored($1), standard: "none") }
    }

    /// Tables at the top level, beside keys.
    static var tables: [String] { ["log", "slot"] }
}
