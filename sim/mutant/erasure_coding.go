package mutant

import "slices"

// ecBugs returns the bugs in erasure coding.
func ecBugs() []Mutant {
	return slices.Concat(ecWriteBugs(), ecReadBugs(), ecRepairBugs(), ecDiskBugs(), ecFragmentBugs())
}

// ecFragmentBugs returns bugs that confuse fragments with each other, or with the object.
func ecFragmentBugs() []Mutant {
	return []Mutant{
		inCases("cases=requests mode=beyond consistency=eventual policy=coded features=swift,conditions", "handoffs-get-one-fragment", "all handoffs of a PUT get the same fragment, and each counts towards the quorum",
			Edit{"impl/proxy/fragments/placement.go", "			out[i] = scarcest(have)\n			have[out[i]]++\n", "			out[i] = scarcest(have)\n"}),
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "post-lists-the-fragment", "a container that learns of an object through a POST lists the size and ETag of a fragment",
			Edit{"impl/object/post.go", "if v, ok := f.Metadata[key]; ok {", "if v, ok := md[key]; ok {"}),
		foundByBackend("fragments", "fragments-judge-conditions", "nodes that are contacted in the middle of a GET evaluate the client's If-Match against their fragment", "copies/order",
			Edit{"impl/proxy/fragments/object.go", "h := archiveHeader(o.g.r.Header)", "h := o.g.r.Header.Clone()"}),
	}
}

// ecWriteBugs returns bugs that store objects on too few nodes, or with the wrong content.
func ecWriteBugs() []Mutant {
	const file = "impl/proxy/fragments/put.go"
	return []Mutant{
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "fragments-without-updates", "an object is not listed if it is stored only on nodes that were assigned no container update (#1460920)",
			Edit{"impl/proxy/notify.go", "range max(n, senders*len(containers)) {", "range senders * len(containers) {"}),
		inCases("mode=beyond consistency=eventual policy=coded", "confirmed-by-one", "a PUT is committed once one node has its fragment, and replaces a readable object with an unreadable one (#1491748)",
			Edit{file, "return ready() >= p.policy.Quorum() ||", "return ready() >= 1 ||"}),
		inCases("mode=budget consistency=eventual policy=coded features=objects", "all-must-confirm", "a PUT fails if a single node does not acknowledge the commit (#1452468, #1484565)",
			Edit{file, "	quorum := p.policy.Quorum()\n", "	quorum := len(p.r.Headers)\n"}),
		inCases("cases=requests mode=budget consistency=eventual policy=coded features=swift", "broken-upload-counts", "a partial upload whose client disconnected replaces the previous object (#1496205)",
			Edit{file, "e.fan.Uploads(ctx, ", "e.fan.Uploads(context.WithoutCancel(ctx), "},
			Edit{file, "		default:\n			return length, err\n", "		default:\n			return length, nil\n"}),
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "handoff-gets-first-fragment", "a handoff gets a fragment that another node has, and the missing node's fragment is not stored anywhere",
			Edit{"impl/proxy/fragments/placement.go", "		if n < have[least] {\n", "		if n < 0 {\n"}),
	}
}

// ecReadBugs returns bugs in choosing among the fragments of several writes.
func ecReadBugs() []Mutant {
	return []Mutant{
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "writes-joined", "a GET decodes fragments of an object together with those of the object it replaced (#1457691)",
			Edit{"impl/proxy/fragments/responses.go", "\tw := a.writeAt(at)\n\tif w.etag != \"\" && w.etag != etag {\n" +
				"\t\ta.vote(w, etag, nodeFragment{node, index})\n\t}\n",
				"\tw := a.writeAt(at)\n\tfor _, other := range a.writes {\n\t\tif len(other.sources) > 0 {\n\t\t\tw = other\n" +
					"\t\t}\n\t}\n"}),
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "post-parts-fragments", "an object is unreadable after a node misses a POST, because only fragments with the same metadata are combined (#1912014)",
			Edit{"impl/proxy/fragments/responses.go", "	if w.sources[index] != nil {\n		w.others", "\tif w.header != nil && metaTimestamp(resp.Header) != metaTimestamp(w.header) {\n\t\treturn nil\n\t}\n" +
				"\tif w.sources[index] != nil {\n\t\tw.others"}),
		inCases("mode=beyond consistency=eventual policy=coded features=swift,conditions", "failed-write-hides-object", "an object disappears once another PUT has failed after storing its fragments",
			Edit{"impl/proxy/fragments/responses.go", "			first(x.durable, y.durable), first(", "			first("}),
		inCases("cases=requests mode=beyond consistency=eventual policy=coded code=2+2 features=swift,conditions", "unreadable-called-absent", "a GET returns 404 for an object of which too few fragments are temporarily available",
			Edit{"impl/proxy/fragments/responses.go", "		if w != nil && w.durable && !at.After(w.at) {\n", "		if w != nil && w.durable && at.Before(w.at) && !at.IsZero() {\n"}),
	}
}

// ecRepairBugs returns bugs in the object-reconstructor.
func ecRepairBugs() []Mutant {
	const compare = "impl/object/reconstructor/compare.go"
	return []Mutant{
		foundByBackend("fragments", "rebuilt-with-old-etag", "a rebuilt fragment carries the ETag of the local fragment, and is rejected (#1446800)", "healed objects/missing",
			Edit{"impl/storage/diskfile/metadata.go", "\tdelete(m, KeyETag)\n", ""}),
		foundByBackend("fragments", "offset-lost-in-rebuild", "fragments of an object are combined with those from before the reconciler moved it, whose timestamp differs only in the offset (#2143206)", "copies/lost",
			Edit{"impl/object/reconstructor/source_search.go", "{{h.version.at.Internal(), exclude}}", "{{h.version.at.Normal(), exclude}}"},
			Edit{"impl/object/reconstructor/source_search.go", "	case at != w.at:\n", "	case at.Normal() != w.at.Normal():\n"},
			Edit{"impl/object/reconstructor/source_search.go", "\tcase resp.Header.Get(keyObjectETag) != w.etag:\n", "\tcase resp.Header.Get(keyObjectETag) == \"\":\n"}),
		foundByBackend("fragments", "rebuilt-by-time-of-post", "fragments of an object with a later POST are not rebuilt, because they are compared by the POST's timestamp (#1927720)", "healed objects/missing",
			Edit{"impl/object/reconstructor/source_search.go", "resp.Header.Get(swift.BackendDataTimestamp)", "resp.Header.Get(swift.BackendTimestamp)"}),
		foundByBackend("fragments", "unconfirmed-stay-on-handoffs", "non-durable fragments stay on handoffs forever (#1778002)", "healed objects/damaged",
			Edit{"impl/object/reconstructor/revert.go", "Fragment: index, Unconfirmed: true}", "Fragment: index}"}),
		foundByBackend("fragments", "place-taken-for-number", "a node's ring position is used as its fragment index when there are more positions than fragments (#1811268)", "healed objects/missing",
			Edit{compare, "\t\tindex := w.Policy.EC.Index(at)\n", "\t\tindex := at\n"}),
		foundWith("missed-writes", "policy=coded operator=none", "unmounted-without-stand-in", "while a node's disk is unmounted, no handoff gets its fragments (#1510342)", "copies/skipped",
			Edit{compare, "	if !errors.Is(err, repair.ErrUnmounted) {\n", "\tif !errors.Is(err, repair.ErrUnmounted) || w.rebuildHandoffs >= 0 {\n"}),
		foundWith("backend", "subject=fragments rings=same", "made-of-rotten-fragments", "a fragment is rebuilt from corrupt fragments, and the corruption becomes undetectable", "copies/lost",
			Edit{"impl/object/reconstructor/archive.go", "last && sum != s.etag {", "last && sum == \"\" {"}),
	}
}

// ecDiskBugs returns bugs in how a device stores fragments.
func ecDiskBugs() []Mutant {
	return []Mutant{
		foundByBackend("fragments", "bad-header-passes-audit", "the auditor ignores fragments with corrupt headers (#1633647)", "copies/lost",
			Edit{"impl/storage/diskfile/body_sum.go", "	if e := f.obj.Policy.EC; e != nil {\n", "	if e := f.obj.Policy.EC; e != nil && f.Size == 0 {\n"}),
		foundByBackend("fragments", "confirmation-lost-with-handoff", "a handoff with the only durable fragment of an object deletes it before other nodes have marked theirs durable", "healed objects/missing",
			Edit{"impl/object/ssync/fragment.go", "	if offer.Nondurable {\n", "	if !offer.Data.IsZero() {\n"},
			Edit{"impl/storage/diskfile/purge_fragment.go", " || s.Durable && e.Unconfirmed ||", " ||"}),
	}
}
