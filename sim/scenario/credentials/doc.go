// Package credentials adds Keystone to a simulated cluster, and checks which credentials the proxies accept. Clients use
// valid, expired, revoked and forged credentials, while Keystone and the message broker fail. The scenario general runs
// it as the operator's task keystone.
//
// # Violations
//
//   - access/no-right: A request has succeeded without a credential whose user has the right to make it.
//   - access/expired: A token has worked after its expiry, and without a service token that has the service role.
//   - access/revoked: A revoked token or a deleted access key has worked for longer than the cache time.
//   - access/refused: A valid credential with the right has got 401 or 403.
//   - access/error: A request has neither succeeded nor been refused. It may get 503 during an outage of Keystone.
//   - access/slow: A request has taken more than a second. During an outage of Keystone, it may also wait for the
//     timeout, once for each of its tokens. An outage of the message broker is no excuse.
//   - notifications: After the faults, a request has not caused exactly one notification for Ceilometer.
package credentials
