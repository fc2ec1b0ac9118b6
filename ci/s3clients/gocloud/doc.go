// Package gocloud runs the driver tests of the Go Cloud Development Kit, with its S3 driver, against a
// cluster on loopback. The script ci/s3clients/gocloud/run starts the cluster.
package gocloud
