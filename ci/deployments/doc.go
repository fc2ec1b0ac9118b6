// Package deployments tests apus with the configurations that OpenStack-Ansible, swift-operator,
// puppet-swift and DevStack generate. It renders their templates from checkouts, with S3,
// ceilometer and encryption enabled, and runs them against real OpenStack services. The tests run
// only under make deployments.
package deployments
