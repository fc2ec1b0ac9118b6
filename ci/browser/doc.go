// Package browser tests the simulator's HTML timeline in Chromium. It is a module of its own, so that
// apus does not depend on chromedp. make timeline-test writes the pages to out/timeline and runs the
// tests, which save their screenshots next to the pages. The directory console has the tests of the web console.
package browser
