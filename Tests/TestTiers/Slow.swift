import Glibc
import Testing

extension Trait where Self == ConditionTrait {
    /// Leaves a test or suite out of `make test`, because it takes too long without optimization. The shard `unit`,
    /// `make test TEST=…` and plain `swift test` run it. `.ci/unit-tests` accepts a skip only with this comment.
    package static var slow: Self {
        .disabled(if: getenv("KMS_QUICK_TESTS") != nil, "declared slow")
    }
}
