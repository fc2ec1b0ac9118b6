package harness

// Names of the artifacts that a run saves. The timeline and the trace are derived from the other artifacts.
const (
	NodeArtifact     = "node-history.json"
	TimelineArtifact = "timeline.html"
	TraceArtifact    = "trace.json"
)
