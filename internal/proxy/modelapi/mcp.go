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

// HasID reports whether the client can match a response with the message.
func (m Message) HasID() bool { return m.ID != nil && string(m.ID) != "null" }

// Refusal returns the JSON-RPC error that responds to a message.
func (m Message) Refusal(code int, reason string) []byte {
	return m.response("error", map[string]any{"code": code, "message": reason})
}

// ToolError returns the result of a tool that has failed, which clients pass to the model.
func (m Message) ToolError(reason string) []byte {
	content := []map[string]string{{"type": "text", "text": reason}}
	return m.response("result", map[string]any{"resultType": "complete", "isError": true, "content": content})
}

func (m Message) response(kind string, value map[string]any) []byte {
	body, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": m.ID, kind: value}) // the id is valid JSON
	return append(body, '\n')
}
