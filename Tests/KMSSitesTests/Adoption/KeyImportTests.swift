// SPDX-License-Identifier: Apache-2.0
import OpenSSLCrypto
import TestSupport
import Testing

/// An adoption imports each key once, and only if NGINX can then use it.
struct KeyImportTests {
    typealias Case = SimulatedOperator.Case

    @Test(arguments: [true, false])
    func eachKeyIsImportedOnceAndCannotBeExported(isListed: Bool) throws {
        let admin = try SimulatedOperator(sites: ["a", "b"], isListed: isListed)
        try admin.addSite("c", key: admin.key("b"))
        try admin.addKey("a-test", admin.key())
        try admin.adopt()
        #expect(admin.keyNames == ["a-test", "b-test"])
        #expect(admin.group.keys.last?.operations == [.sign, .verify])
        #expect(["a.test", "b.test", "c.test"].allSatisfy(admin.web.needsKMS))
    }

    static let takenNames: [Case] = [
        Case("another key") { try $0.addKey("a-test") },
        Case("a key in another group") { try $0.addKey("a-test") { $0.isVisible = false } },
        Case("the chain of a deleted key") {
            try $0.addKey("a-test")
            try $0.storeChain()
            $0.group.keys = []
        },
        Case("another key, without a listing") {
            try $0.addKey("a-test")
            $0.web.kms.hasPagedInventory = false
        },
    ]

    @Test(arguments: takenNames)
    func aTakenNameGetsASuffix(_ owner: Case) throws {
        let admin = try SimulatedOperator()
        try owner.change(admin)
        try admin.adopt()
        let name = try #require(admin.keyNames.last)
        #expect(name.wholeMatch(of: /a-test-[0-9a-fA-F]{8}/) != nil && admin.web.needsKMS(for: "a.test"))
        #expect(admin.group.chains[name]?.der == admin.web.loaded?.der)
    }

    static let obstacles: [Case] = [
        Case("its key is in the KMS as \"a-test\", but is disabled or revoked") {
            try $0.addKey("a-test", $0.key()) { $0.isEnabled = false }
        },
        Case("the KMS hides the public key of a disabled version of \"a-test\"") {
            try $0.addKey("a-test", $0.key()) { $0.isEnabled = false }
            $0.web.kms.hidesDisabledKeys = true
            $0.importing.hidesDisabledKeys = true
        },
        Case("other keys have the name \"a-test\" and its alternatives") { admin in
            try admin.addKey("a-test")
            let plan = try admin.text(of: admin.adoption())
            let second = String(try #require(plan.firstMatch(of: /a-test-\w{8}/)).0)
            for name in [second] + (2...9).map({ "\(second)-\($0)" }) { try admin.addKey(name) }
        },
        Case("the KMS denies the operation \"create\". Specify a new file from `kmsctl server add`") {
            $0.hasServerFile = false
            $0.hasImportCredential = false
        },
        Case("this server could not use its key under the name \"a-test\", so it was not imported") {
            $0.web.kms.isDenied = { operation, _ in operation == .read }
        },
        Case("the KMS denies the operation \"read\"") {
            $0.web.kms.isDenied = { operation, _ in operation == .read }
            $0.importing.isDenied = $0.web.kms.isDenied
        },
        Case("this KMS limits an RSA key to one padding") {
            try $0.addSite("a", key: PrivateKey.generateRSA(bits: 1_024, exponent: 65_537, in: TestContext.get()))
            $0.importing.hasFixedAlgorithms = true
        },
        Case("slot \"kms\" does not have its key") {
            try $0.writeBlock("a", certificate: "a.crt", key: "engine:pkcs11:label_a-test")
            $0.options.takesEngineKeys = true
        },
        Case("another server has just imported the key \"a-test\"") { admin in
            try admin.addRenewer()
            try admin.addKey("a-test") { $0.isVisible = false }
            // The key appears between the listing and the lookup.
            admin.web.kms.isDenied = { [group = admin.group] operation, _ in
                if operation == .read { group.keys[0].isVisible = true }
                return false
            }
        },
        Case("the KMS has the site \"a-test\" for its names, but that site's key is disabled or revoked") {
            try $0.addRenewer()
            try $0.addKey("a-test") { $0.isEnabled = false }
            try $0.storeChain(renewal: .renewer)
        },
    ]

    @Test(arguments: obstacles)
    func thePlanFindsWhatWouldMakeAnImportUseless(_ obstacle: Case) throws {
        let admin = try SimulatedOperator(isListed: false)
        try obstacle.change(admin)
        admin.expectRefusal(obstacle.text) { try admin.adoption() }
    }

    @Test func aMinimalPolicyNeedsNoListing() throws {
        let admin = try SimulatedOperator(isListed: false)
        admin.web.kms.isDenied = { operation, name in operation == .list || !["", "a-test"].contains(name) }
        try admin.adopt()
        #expect(admin.keyNames == ["a-test"] && admin.web.needsKMS(for: "a.test"))
    }

    @Test func aServerThatCannotSignKeepsItsKeyFile() throws {
        let admin = try SimulatedOperator(isListed: false)
        admin.web.kms.isDenied = { operation, _ in operation == .sign }
        let cause = "this server cannot use the key \"a-test\""
        admin.expectRefusal("the import is done, but " + cause, imports: true) { try admin.adopt() }
        admin.expectRefusal("no import is needed, but " + cause) { try admin.adopt() }
        admin.web.kms.isDenied = { operation, _ in operation == .read || operation == .list }
        #expect(try admin.adoption().failure?.message == "no import is needed, but " + cause)
    }

    @Test(arguments: [true, false])
    func aWrongSignatureKeepsTheKeyFile(isListed: Bool) throws {
        let admin = try SimulatedOperator(isListed: isListed)
        let other = try SimulatedOperator.newKey()
        try admin.addKey("a-test", admin.key()) { $0.wrongSigner = other }
        admin.expectRefusal("cannot adopt a.test: signing with \"a-test\"") { try admin.adopt() }
    }

    /// A renewer's group has one key for the same names.
    @Test(arguments: [true, false])
    func aConcurrentAdoptionCausesNoSecondKey(hasRenewer: Bool) throws {
        let admin = try SimulatedOperator()
        if hasRenewer { try admin.addRenewer() }
        let planned = try admin.adoption()
        try admin.addKey("a-test", hasRenewer ? nil : admin.key())
        admin.expectRefusal("another server has just imported the key \"a-test\"") { try admin.run(planned) }
    }

    // MARK: A key that the KMS has lost

    static let losses: [Case] = [
        Case("a.test: repaired") { _ in },
        Case("the key file has changed") { try $0.write("# Edited.\n" + $0.read("a.key"), to: "a.key") },
        Case("a rotation has replaced the key") { try $0.rotate() },
    ]

    @Test(arguments: losses)
    func onlyTheServedKeyIsImportedAgain(_ loss: Case) throws {
        let admin = try SimulatedOperator()
        try admin.adopt()
        try loss.change(admin)
        admin.group.keys = []
        admin.group.chains = [:]
        guard loss.text == "a.test: repaired" else {
            admin.expectRefusal("Then run this command again.") { try admin.adopt() }
            return
        }
        admin.expect(try admin.adopt(), has: loss.text)
        #expect(admin.keyNames == ["a-test"] && admin.group.chains["a-test"] != nil)
    }

    @Test func aKeyInAnotherGroupIsNotImportedAgain() throws {
        let admin = try SimulatedOperator()
        try admin.adopt()
        admin.group.keys[0].isVisible = false
        admin.expectRefusal("the KMS has a key \"a-test\" that this credential does not see") { try admin.adopt() }
    }
}
