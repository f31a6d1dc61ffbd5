import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSTransport

/// What a delete command deletes.
struct Deletion {
    /// "app", for people.
    var kind: String
    var id: String
    var name: String
    /// Of the API, without the id.
    var path: String
    /// What the JSON calls the two.
    var idKey: String
    var nameKey = "name"
    /// Nothing brings it back.
    var isForEver = true
    /// What one should know before.
    var notice: String?
    /// The part of the path after the ID.
    var pathSuffix = ""
    /// The step after the deletion.
    var finish: () throws -> Void = {}

    fileprivate var label: String { "\(kind) \(name) (\(id))" }
}

/// The question before what cannot be undone, and then the same steps for everything that is deleted.
struct DeletionOptions: ParsableArguments {
    @Flag(name: .shortAndLong, help: "Delete without confirmation. Required if standard input is not a terminal.")
    var yes = false

    func validate() throws { if !yes { try Confirmation(verb: "delete").requireTerminal() } }

    /// - Throws: `.refused` when the answer is no.
    func confirm(_ things: [Deletion], when: String, _ options: ConnectionOptions) throws {
        if !options.json || !yes { for notice in things.compactMap(\.notice) { Output.note(notice) } }
        guard !yes else { return }
        try Confirmation(verb: "delete").ask("Delete \(things.map(\.label).joined(separator: ", "))\(when)?")
    }

    func delete(_ things: [Deletion], _ client: AdminClient, _ options: ConnectionOptions) throws {
        try confirm(things, when: things.contains(where: \.isForEver) ? " for ever" : "", options)
        for thing in things {
            let path = "\(thing.path)/\(AdminClient.escaped(thing.id))\(thing.pathSuffix)"
            try client.send(.delete, path, doing: "deleting \(thing.kind) \"\(thing.name)\"")
            let result: [String: JSONValue] = [
                thing.idKey: .text(thing.id), thing.nameKey: .text(thing.name), "deleted": .flag(true),
            ]
            try Output.show(result, changed: true, asJSON: options.json) { "Deleted \(thing.label)." }
            try thing.finish()
        }
    }
}
