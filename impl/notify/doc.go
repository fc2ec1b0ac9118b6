// Package notify sends S3 event notifications. It records the events of writes in the change journal, whose protocol and
// terms package journal describes, and delivers them from there to webhooks, message brokers and listeners.
//
// # Promises
//
//   - A write to a bucket with a matching rule is acknowledged only after its event is on a write quorum of the primaries
//     of a queue, which is a majority of three replicas. The event stays there until its target has acknowledged it. It can
//     arrive more than once, and out of order.
//   - An event describes only what has been stored.
//   - In a strong policy, a rule applies to every write that ends after the rule was acknowledged.
//   - In a strong policy, a write that takes effect gives an event even if it is not acknowledged, unless another write
//     has replaced it, or it has begun before the rule. Sequencers have the order of the writes, so the highest is that of
//     the key's last.
//
// # The path of an event
//
// A recipient is a rule of a bucket, or a proxy that has listeners for the bucket (rules.go). A write has one row for each
// recipient that may select it (write.go).
//
// The holder of a target's lease runs two couriers (consumer.go, courier.go). The first sends the closed rows, and sets
// aside those that a working target does not take. The second retries those. A doubt gives an event only if its key shows
// the effect of the write (doubt.go). Once a queue has reached its target's limit, the writes that would add to it get 503.
//
// A listener is a client of ListenBucketNotification. Listeners have none of the promises above (listen.go).
//
// # Storage format
//
// All of this is format version 14. The rules of a bucket are its sysmeta Notification, a percent-encoded JSON list of
// notification.Rule in chunks. Its sysmeta Notification-Listener-<proxy> is the time until which that proxy has listeners.
// An object that is written under a rule has the sysmeta Event-Token, by which a look at a doubt recognizes it.
//
// The rows of the listeners' queue have the prefix "<proxy>/". The content type of a row is an entry in JSON and base64.
// It is sealed like IAM's records, unless its writer has no iam filter and thus no secrets. Such an entry has no ETag and
// no metadata.
package notify
