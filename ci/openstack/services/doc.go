// Package services tests apus with Debian's PyKMIP, Barbican and RabbitMQ, and compares the
// filters that use them with Python's. The tests run only under make openstack.
package services
