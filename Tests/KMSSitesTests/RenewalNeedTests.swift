// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSRenewal
import Testing

struct RenewalNeedTests {
    @Test func eachFactTakesPrecedenceOverTheEarlierOnes() {
        let steps: [((inout RenewalNeed.Facts) -> Void, RenewalNeed)] = [
            ({ $0.renewalTime = 101 }, .nothing),
            ({ $0.hasFailedCheck = true }, .askCA),
            ({ $0.hasStaleAdvice = true }, .askCA),
            ({ $0.renewalTime = 100 }, .order(.due)),
            ({ $0.hasOtherCA = true }, .order(.newCA)),
            ({ $0.lacksNames = true }, .order(.newNames)),
            ({ $0.hasUncertifiedKey = true }, .order(.newKey)),
            ({ $0.isRevoked = true }, .order(.revoked)),
            ({ $0.renewalTime = nil }, .order(.noCertificate)),
            ({ $0.isForced = true }, .order(.forced)),
            ({ $0.keyCanSign = false }, .blocked),
        ]
        var all = RenewalNeed.Facts(now: 100)
        for (change, expected) in steps {
            var alone = RenewalNeed.Facts(now: 100)
            alone.renewalTime = 101
            change(&alone)
            change(&all)
            #expect(RenewalNeed.of(alone) == expected && RenewalNeed.of(all) == expected)
        }
    }

    @Test(
        arguments: [
            (.renewer, true, "the renewer, kms"), (.renewer, false, "has no renewer"),
            (.server, true, "the web server web1"), (.manual, true, "Ask its CA"),
            (nil, true, "the machine that renews it"),
        ] as [(SiteRecord.Renewal?, Bool, String)])
    func whoRenews(stored: SiteRecord.Renewal?, hasRenewer: Bool, place: String) {
        var record = stored.map { SiteRecord($0) }
        record?.adoptedBy = "web1"
        let renewer = RenewerRecord(
            host: "kms", thumbprint: "", acmeServer: "", usesDNS: false, httpPort: 80, importedKeys: nil)
        #expect(RenewedBy(record: record, renewer: hasRenewer ? renewer : nil).place.contains(place))
    }
}
