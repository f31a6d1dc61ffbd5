// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSServing

/// Points the lines that a template has reverted at kmsctl's files again, where the originals no longer work.
///
/// After a rotation or `delete-key-files`, such a block has nothing to adopt, and NGINX passes no test with it.
package final class LineRepair: SiteChange {
    package private(set) var report: SiteReport = SiteReport()
    package var isEmpty: Bool { editor.files.isEmpty }

    private let nginx: LocalNginx
    private var editor: ConfigurationEditor

    package init(_ nginx: LocalNginx, options: AdoptionOptions) throws {
        self.nginx = nginx
        editor = ConfigurationEditor(nginx.configuration.contents)
        let named = Set(nginx.configuration.directives.filter { $0.name.hasPrefix("ssl_certificate") }.map(source))
        let reverted = try SiteList(nginx).sites.filter { entry in
            entry.hasCombinedFile && !entry.isPending && entry.edits.contains { named.contains($0.source) }
        }
        guard !reverted.isEmpty else { return }
        for use in KeySurvey(nginx).uses {
            let names = Set(use.names)
            guard case .failure? = use.pair, names.isDisjoint(with: options.exceptions),
                options.sites.isEmpty || !names.isDisjoint(with: options.sites)
            else { continue }
            for entry in reverted where !names.isDisjoint(with: entry.hosts) { repair(use, of: entry) }
        }
    }

    private func source(of directive: NginxDirective) -> String { nginx.configuration.resolve(directive.value) }

    private func repair(_ use: KeySurvey.Use, of entry: SiteList.Entry) {
        let target = nginx.file(entry.combinedFile)
        let originals = Set(entry.edits.map(\.source))
        let lines = (nginx.configuration.directives("ssl_certificate", in: use.block) + [use.directive]).filter {
            source(of: $0) == target || originals.contains(source(of: $0))
        }
        // A block with a new file of the operator's is not this site's anymore.
        guard lines.count == 2, PrivateFile.exists(target) else { return }
        let changes = lines.filter { source(of: $0) != target }.map { line in
            editor.setArgument(of: line, to: NginxDirective.quoted(target))
            return "\(line.file): \(line.name) \(line.value) -> \(target)"
        }
        report.sites.append(.init(site: use.title, state: .planned, key: entry.key, details: changes))
    }

    package func apply() throws {
        try Transaction.run(nginx) { transaction in
            try editor.apply(in: transaction)
            try transaction.testAndReload(nginx)
        }
    }
}
