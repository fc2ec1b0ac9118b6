package oslomessaging

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"
	"uuid"
)

// notification is an entry of the queue.
type notification struct {
	eventType string
	time      time.Time
	payload   func() any
}

type message struct {
	MessageID   string `json:"message_id"`
	PublisherID string `json:"publisher_id"`
	EventType   string `json:"event_type"`
	Priority    string `json:"priority"`
	Payload     any    `json:"payload"`
	Timestamp   string `json:"timestamp"`
	// UniqueID lets consumers discard a recent duplicate.
	UniqueID string `json:"_unique_id,omitempty"`
}

// envelope is the message format 2.0. Message is a message in JSON.
type envelope struct {
	Version string `json:"oslo.version"`
	Message string `json:"oslo.message"`
}

func (n notification) encode(cfg Config) []byte {
	m := message{
		MessageID: uuid.New().String(), PublisherID: cfg.PublisherID, EventType: n.eventType, Priority: "INFO",
		Payload: n.payload(), Timestamp: n.time.UTC().Format("2006-01-02 15:04:05.000000"),
	}
	if cfg.Driver != DriverLog {
		id := uuid.New()
		m.UniqueID = hex.EncodeToString(id[:])
	}
	if cfg.Driver == DriverMessagingV2 {
		return marshal(envelope{"2.0", string(marshal(m))})
	}
	return marshal(m)
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("notifier: a payload has a type that JSON cannot represent: %v", err))
	}
	return text
}
