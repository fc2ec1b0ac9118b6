package mutant

// eventBugs returns bugs in event notifications, for each of their promises.
func eventBugs() []Mutant {
	const dir, filter = "impl/notify/", "impl/middleware/journaling/write.go"
	const write, doubt, consumer, courier = dir + "write.go", dir + "doubt.go", dir + "consumer.go", dir + "courier.go"
	const requests, races, alone = "events=on cases=requests consistency=strong", "events=on cases=races consistency=strong", "events=on deployment=single-node"
	return []Mutant{
		foundWith("cases", requests, "event-acknowledged-without-row", "a write is acknowledged although its event could not be queued", "events/lost",
			Edit{filter, "\t\terr = w.close(ctx, resp)\n", "\t\t_ = w.close(ctx, resp)\n"}),
		foundWith("cases", races, "event-rules-read-once", "a write that is in progress ignores a rule that has been acknowledged", "events/lost",
			Edit{filter, "if info.Strong(w.Request, w.Bucket) {", "if false {"}),
		foundWith("cases", alone, "event-rejection-removes-row", "an event is removed from the queue although its target has responded with 500", "events/lost",
			Edit{courier, "\t\tcase o.err == nil:\n", "\t\tcase o.err == nil || errors.Is(o.err, target.ErrRejected):\n"}),
		foundWith("cases", "events=on cases=races features=expiry", "event-expiry-unreported", "the object-expirer deletes objects without an event", "events/lost",
			Edit{"impl/object/expirer/remove.go", "{string(notification.Expire)}", "{map[bool]string{true: \"none\"}[notification.Expire != \"\"]}"}),
		foundWith("cases", requests, "event-token-ignored", "a failed upload is reported because its key has the object of another", "events/phantom",
			Edit{doubt, "if !o.Exists || current.Header.Get(swift.EventToken) != d.Token && o.Header.Get(swift.EventToken) != d.Token {", "if !o.Exists {"}),
		foundWith("cases", races, "event-for-refused-write", "a write whose condition fails gives an event", "events/phantom",
			Edit{filter, "return resp.OK()", "return resp.OK() || resp.Status == http.StatusPreconditionFailed"}),
		foundWith("cases", alone, "event-prefix-ignored", "a rule applies to keys outside its prefix", "events/phantom",
			Edit{"impl/s3/notification/notification.go", "return strings.HasPrefix(key, prefix) && ", "return strings.HasPrefix(key, prefix[:0]) && "}),
		foundWith("cases", requests, "event-without-open-row", "a write that takes effect and is not acknowledged gives no event", "events/final",
			Edit{write, " p.rule != nil {\n\t\t\tp.row", " p.rule != nil && false {\n\t\t\tp.row"}),
		foundWith("cases", "events=on cases=races consistency=skewed", "event-sequencer-from-clock", "a sequencer is the time at which the proxy has finished the write", "events/final",
			Edit{write, "if err != nil { // a filter of an eventual policy", "if err != nil || true { // a filter of an eventual policy"}),
		foundWith("cases", alone, "event-targets-take-turns", "a target that hangs keeps the proxy from sending to the others", "events/delayed",
			Edit{dir + "service.go", "\tlisteners listeners\n", "\tlisteners listeners\n\tturn wake.Signal\n"},
			Edit{dir + "service.go", "\treturn s\n", "\ts.turn = wake.New()\n\treturn s\n"},
			Edit{courier, "\tfor i, err := range c.to.Send(ctx, messages) {\n", "\tturn := c.turn\n\tselect {\n\tcase turn <- struct{}{}:\n" +
				"\tcase <-ctx.Done():\n\t\treturn nil\n\t}\n\tdefer func() { <-turn }()\n\tresults := c.to.Send(ctx, messages)\n" +
				"\tfor slices.ContainsFunc(results, func(err error) bool { return target.Await(err) != nil }) && host.Sleep(ctx, time.Second) == nil {\n" +
				"\t\tresults = c.to.Send(ctx, messages)\n\t}\n\tfor i, err := range results {\n"}),
		foundWith("cases", alone, "event-doubt-never-ends", "the open row of a failed write stays in its queue for good", "events/delayed",
			Edit{doubt, "if !final && d.Complete < journal.CompleteLooks {", "if !final {"}),
		foundWith("cases", alone, "event-connections-kept", "a proxy keeps its connections to a webhook after the queue has become idle", "no leak",
			Edit{consumer, "func() { first.to.Close(); second.to.Close() }", "func() {}"}),
		foundBy("default", "event-link-after-failed-lookup", "after a failed lookup of a bucket, a read gets the link to a version, and that gives an event", "events/phantom",
			Edit{versioningDir + "versioning.go", "(writes || mayReadVersion(client))", "(writes || client.Query().Get(\"version-id\") != \"\")"},
			Edit{versioningDir + "read.go", "if !isVersion && !isLink {", "if !isVersion && (isLink || true) {"}),
		foundBy("default", "event-lease-stays-out-of-reach", "a proxy that cannot reach a target keeps its lease, although others can", "events/delayed",
			Edit{"impl/journal/takeover.go", "if !status.invites() || r.Target.Removed {", "if true {"}),
		foundWith("cases", races, "event-waits-for-hung-one", "a webhook that hangs on one event gets the others 30 seconds late", "events/delayed",
			Edit{"impl/client/target/webhook.go", "patience = 500 * time.Millisecond", "patience = time.Hour"}),
	}
}
