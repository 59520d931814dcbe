package modelapi

import (
	"bytes"
	"encoding/json"
	"errors"
)

// A Message is what a client sends to an MCP server.
type Message struct {
	// ID is nil unless the message has one that a response can repeat.
	ID json.RawMessage
	// Method is empty in a response to the server, and Tool is empty unless Method is tools/call.
	Method, Tool string
}

// ReadMessage reads a message. A batch is an error, since its calls would count as one. The ID may be set despite an error.
func ReadMessage(body []byte) (m Message, err error) {
	f, err := readBody(body, "id", "method", "params")
	if err != nil {
		return m, err
	}
	if len(f["id"]) <= maxName {
		m.ID = bytes.Clone(f["id"])
	}
	m.Method, err = f.text("method")
	if m.Method != "tools/call" {
		return m, err
	}
	params, err := readObject("params", f["params"], "name")
	if err != nil {
		return m, err
	}
	m.Tool, err = params.text("name")
	if err == nil && m.Tool == "" {
		err = errors.New("the call names no tool: set params.name")
	}
	return m, err
}

// Refusal returns the JSON-RPC error that responds to a message.
func (m Message) Refusal(code int, reason string) []byte {
	body, _ := json.Marshal(map[string]any{ // the id is valid JSON
		"jsonrpc": "2.0", "id": m.ID, "error": map[string]any{"code": code, "message": reason},
	})
	return append(body, '\n')
}
