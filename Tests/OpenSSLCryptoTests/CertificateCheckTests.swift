// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSModel
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("Checks of certificates and CSRs")
struct CertificateCheckTests {
    private let context: LibraryContext
    private let ca: TestCA
    private let key: PrivateKey

    init() throws {
        context = try TestContext.get()
        ca = try TestCA("CA")
        key = try PrivateKey.generateEC(.nistP256, in: context)
    }

    @Test func aWildcardCoversOneWholeLabel() throws {
        let certificate = try leaf([.alternativeNames([.dns("*.a.test"), .dns("w*.b.test")])])
        let hosts = ["www.a.test", "a.test", "x.www.a.test", "www.b.test", "common.test"]
        #expect(
            try hosts.filter { try certificate.covers(host: $0, acceptsCommonName: true, in: context) } == [hosts[0]])
        let covers = try [true, false].map { try leaf([]).covers(host: hosts[4], acceptsCommonName: $0, in: context) }
        #expect(covers == [true, false])
    }

    @Test func theIssuersNameIsNotEnough() throws {
        let forged = try leaf([], signedBy: key)
        #expect(try leaf([]).isIssued(by: ca.certificate, in: context))
        #expect(try !forged.isIssued(by: ca.certificate, in: context))
        #expect(try forged.objection(trusting: ca.certificate, through: [], in: context) != nil)
    }

    @Test func thePurposesAreEnforced() throws {
        let server = try leaf([.extendedKeyUsage(["1.3.6.1.5.5.7.3.1"]), .keyUsage([.digitalSignature])])
        let client = try leaf([.extendedKeyUsage(["1.3.6.1.5.5.7.3.2"]), .keyUsage([.keyAgreement])])
        for (certificate, isServer) in [(server, true), (client, false)] {
            let objections = [
                try certificate.objection(trusting: ca.certificate, for: .serverAuthentication, in: context),
                try certificate.objection(trusting: ca.certificate, through: [], in: context),
            ]
            let facts = [
                try certificate.allows(.serverAuthentication, in: context),
                try !certificate.allows(.clientAuthentication, in: context),
                try certificate.allowsSignatures(in: context),
            ]
            #expect(objections == (isServer ? [nil, nil] : [.purpose, .purpose]))
            #expect(facts == [isServer, isServer, isServer])
        }
    }

    /// A renewed CA certificate replaces the trusted one without a question, so only the CA itself may make one.
    @Test func onlyALongerCertificateFromTheSameKeyRenewsACA() throws {
        func copy(until end: Int64, by key: PrivateKey) throws -> Certificate {
            try ca.certificate.renewed(serialNumber: [1], validity: 0...end, by: key, in: context)
        }
        let old = try copy(until: 100, by: ca.key)
        let candidates = [
            try copy(until: 200, by: ca.key), try copy(until: 50, by: ca.key), try copy(until: 200, by: key), old,
            try TestCA("CA").certificate,
        ]
        #expect(candidates.map { $0.renews(old, in: context) } == [true, false, false, false, false])
    }

    @Test func aCSRWithAnotherKeysSignatureIsRefused() throws {
        let publicKey = try PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context)
        func request(by signer: PrivateKey) throws -> String {
            try SigningRequest.pem(names: [.dns("a.test")], key: publicKey, in: context) {
                try signer.sign($0, algorithm: $1)
            }
        }
        #expect(try request(by: key).hasPrefix("-----BEGIN CERTIFICATE REQUEST-----"))
        #expect(throws: CryptoError.self) { try request(by: ca.key) }
    }

    @Test func aCSRKeepsTheSubjectButNoCommonNameThatItDrops() throws {
        let publicKey = try PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context)
        func certificate(_ name: String) throws -> Certificate {
            try CertificateDraft(
                serialNumber: [1], subject: [NameAttribute("2.5.4.10", "Acme GmbH"), .commonName(name)], notBefore: 0,
                notAfter: 1, publicKey: publicKey, extensions: []
            ).signed(by: key, .sha256, issuer: nil, in: context)
        }
        for (old, kept) in [("b.test", "b.test"), ("dropped.test", "a.test")] {
            let pem = try SigningRequest.pem(
                names: [.dns("a.test"), .dns("b.test")], replacing: certificate(old), key: publicKey, in: context
            ) { try key.sign($0, algorithm: $1) }
            let der = try #require(Data(base64Encoded: pem.split(separator: "\n").dropFirst().dropLast().joined()))
            #expect(try der.firstRange(of: certificate(kept).subject) != nil)
        }
    }

    private func leaf(_ extensions: [CertificateExtension], signedBy signer: PrivateKey? = nil) throws -> Certificate {
        try CertificateDraft(
            serialNumber: [1], subject: [.commonName("common.test")], notBefore: 0, notAfter: 4_000_000_000,
            publicKey: PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context),
            extensions: [.isNoAuthority] + extensions
        ).signed(by: signer ?? ca.key, .sha256, issuer: ca.certificate, in: context)
    }
}
