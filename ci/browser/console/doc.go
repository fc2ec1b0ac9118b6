// Package console tests the web console of the binary in the variable APUS, in Chromium. make console-test
// runs the tests, which save a screenshot of each page in out/console, in both themes and two widths.
package console
