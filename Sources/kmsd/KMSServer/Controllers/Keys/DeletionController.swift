// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import Hummingbird
internal import KMSStore

/// Schedules and cancels deletions. `DeletionWatch` carries them out.
///
/// The path differs from DSM's `schedule_deletion`, which is for keys in AWS KMS and takes another body.
struct DeletionController {
    let core: KMSCore

    private struct Schedule: Decodable {
        var delay: Int64?

        enum CodingKeys: String, CodingKey { case delay = "delay_seconds" }
    }

    func addRoutes(to routes: RouteTable) {
        routes.on(.post, "/crypto/v1/keys/:kid/scheduled_deletion") { request, context, principal in
            let delay = try await request.jsonIfAny(Schedule.self).delay ?? ScheduledDeletion.defaultDelay
            return try .json(try await schedule(after: delay, context, principal))
        }
        routes.on(.delete, "/crypto/v1/keys/:kid/scheduled_deletion") { _, context, principal in
            try .json(try await cancel(context, principal))
        }
    }

    private func schedule(after delay: Int64, _ context: KMSContext, _ principal: Principal) async throws -> Sobject {
        guard ScheduledDeletion.delays.contains(delay) else {
            throw KMSError.badRequest("Field \"delay_seconds\" must be between 1 second and 365 days")
        }
        return try await core.modify(context.kid, .scheduledDeletion, context, principal) { object, _ in
            try Policy.check(principal, may: .delete, object)
            if let pending = object.scheduledDeletion { throw KMSError.pending(pending) }
            object.scheduledDeletion = ScheduledDeletion(after: delay, wasEnabled: object.enabled)
            object.enabled = false
        }
    }

    private func cancel(_ context: KMSContext, _ principal: Principal) async throws -> Sobject {
        try await core.modify(context.kid, .cancelledDeletion, context, principal) { object, _ in
            try Policy.check(principal, may: .delete, object)
            guard let pending = object.scheduledDeletion else {
                throw KMSError.conflict("The object is not scheduled for deletion")
            }
            object.enabled = pending.wasEnabled
            object.scheduledDeletion = nil
        }
    }
}
