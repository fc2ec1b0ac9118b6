// Package harness starts real processes for every suite in ci. It builds the apus commands,
// allocates ports, starts servers, waits until they serve, keeps their output, and stops them.
//
// A test usually needs two calls:
//
//	addr := fmt.Sprint("127.0.0.1:", harness.Port(t))
//	server := harness.Serve(t, addr, "some-server", "--listen", addr)
//
// Benchmarks, and tests that need other timeouts or another way of stopping, use [Start],
// [StartLogged] or [StartAIO].
//
// Linux kills a started process when the process that started it exits, even by a panic or a
// timeout of go test. Processes are signaled only by ID, so that suites can run in parallel.
//
// The package imports only the standard library, so that the separate modules in ci can use it
// without new dependencies.
package harness
