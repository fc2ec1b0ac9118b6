// Package filterhost holds apus-filter-host, the Python program that runs third-party WSGI
// filters in front of an apus proxy. docs/deploy/migrate.md describes it, and ci/interop tests it.
package filterhost

import _ "embed" // for the program

// Name is the name under which the program is installed.
const Name = "apus-filter-host"

// Program is the text of the program.
//
//go:embed apus_filter_host.py
var Program string
