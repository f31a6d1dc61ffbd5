package import KMSModel

/// GET /sys/v1/stats/…: how often something was used, in the form of an Elasticsearch histogram.
package struct Statistics: Codable, Sendable {
    package struct Time: Codable, Sendable {
        package var buckets: [Point]

        package init(buckets: [Point]) { self.buckets = buckets }
    }

    /// A stretch of time.
    package struct Point: Codable, Sendable {
        package var count: Int
        /// When it begins, in milliseconds since 1970.
        package var key: Int64
        package var keyAsString: String
        package var totalTransactions: Transactions

        package enum CodingKeys: String, CodingKey {
            case count = "doc_count"
            case key
            case keyAsString = "key_as_string"
            case totalTransactions = "total_txn"
        }

        package init(start: Timestamp, count: Int, shares: [Share]) {
            self.count = count
            key = start.seconds * 1_000
            keyAsString = start.rfc3339.dropLast() + ".000Z"
            totalTransactions = Transactions(buckets: shares)
        }
    }

    package struct Transactions: Codable, Sendable {
        /// Those with the most, the first one first.
        package var buckets: [Share]
    }

    /// What one app, object or group has of a point.
    package struct Share: Codable, Sendable, Equatable {
        package var count: Int
        /// Its id.
        package var key: String

        package enum CodingKeys: String, CodingKey {
            case count = "doc_count"
            case key
        }

        package init(key: String, count: Int) {
            self.key = key
            self.count = count
        }
    }

    package var time: Time

    package init(_ points: [Point]) { time = Time(buckets: points) }
}
