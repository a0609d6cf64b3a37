package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	schemasTopic = "_schemas"
	// validatedTopic accepts only values like validValue, which is an Avro string with schema ID 1.
	validatedTopic = "validated"
	validValue     = "\x00\x00\x00\x00\x01\x02a"
	// highestSchemaID belongs to an imported schema that was deleted permanently.
	highestSchemaID = 500
)

// A schema is a version of a subject, as the registry's API has it.
type schema struct {
	Subject    string         `json:"subject,omitempty"`
	Version    int            `json:"version,omitempty"`
	ID         int            `json:"id,omitempty"`
	GUID       string         `json:"guid,omitempty"`
	Type       string         `json:"schemaType,omitempty"`
	Text       string         `json:"schema"`
	References []reference    `json:"references,omitempty"`
	Metadata   map[string]any `json:"metadata,omitempty"`
	Deleted    bool           `json:"deleted,omitempty"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// liveSchemas returns what the release's serializers have registered, in that order.
func liveSchemas() []schema {
	const order = `{"type": "record", "name": "Order", "fields": [{"name": "price", "type": "shop.Money"}%s]}`
	money := []reference{{"shop.Money", "money-avro", 1}}
	return []schema{
		{Subject: validatedTopic + "-value", Text: `"string"`},
		{Subject: "money-avro", Text: `{"type": "record", "name": "shop.Money", "doc": "in €", "fields": [{"name": "cents", "type": "long"}]}`},
		{Subject: "order-avro", Text: fmt.Sprintf(order, ""), References: money},
		{Subject: "order-avro", Text: fmt.Sprintf(order, `, {"name": "rate", "type": "double", "default": 1.50}`), References: money},
		{Subject: "money-proto", Type: "PROTOBUF", Text: `syntax = "proto3"; package shop; option java_package = "org.shop"; message Money { int64 cents = 1; }`},
		{Subject: "order-proto", Type: "PROTOBUF", References: []reference{{"money.proto", "money-proto", 1}}, Text: `syntax = "proto3";
			import "money.proto"; import "google/protobuf/timestamp.proto";
			message Order {
				map<string, shop.Money> prices = 1;
				message Note { optional string text = 1 [deprecated = true]; }
				enum State { OPEN = 0; PAID = 1; }
				oneof end { google.protobuf.Timestamp paid = 2; Note note = 3; }
				reserved 4 to 6;
			}`},
		{Subject: "money-json", Type: "JSON", Text: `{"type": "number", "multipleOf": 0.010, "title": "<€>"}`},
		{Subject: "order-json", Type: "JSON", References: []reference{{"money.json", "money-json", 1}},
			Text: `{"type": "object", "properties": {"price": {"$ref": "money.json"}}, "additionalProperties": false}`},
		{Subject: "owned", Text: `"string"`, Metadata: map[string]any{"properties": map[string]string{"owner": user}}},
		{Subject: ":.staging:order-avro", Text: `"boolean"`},
	}
}

// registry sends a request to the registry of node 1 until the response has the wanted status, and returns its body.
func (c *Client) registry(method, target string, body any, status int) (response []byte) {
	transport := &http.Transport{DialContext: c.dial, DisableKeepAlives: true}
	c.await(method+" "+target, func() error {
		var content bytes.Buffer
		if body != nil {
			c.must(json.NewEncoder(&content).Encode(body))
		}
		req, err := http.NewRequestWithContext(c.ctx, method, "http://"+c.address(1, RegistryPortOffset)+target, &content)
		c.must(err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		response, err = io.ReadAll(resp.Body)
		if resp.StatusCode != status {
			return fmt.Errorf("got %s with %s, want %d", resp.Status, response, status)
		}
		return err
	})
	return bytes.TrimSpace(response)
}

func (c *Client) register(s schema) (registered schema) {
	c.must(json.Unmarshal(c.registry("POST", "/subjects/"+s.Subject+"/versions", s, http.StatusOK), &registered))
	return registered
}

func (c *Client) writeSchemas() {
	set := func(target, key, value string) {
		c.registry("PUT", target, map[string]string{key: value}, http.StatusOK)
	}
	for _, s := range liveSchemas() {
		c.register(s)
	}
	c.register(schema{Subject: "soft", Text: `"int"`})
	set("/mode/hard", "mode", "IMPORT")
	c.register(schema{Subject: "hard", Text: `"long"`, ID: highestSchemaID, Version: 1})
	for _, target := range []string{"soft", "hard", "hard?permanent=true"} {
		c.registry("DELETE", "/subjects/"+target, nil, http.StatusOK)
	}
	set("/config", "compatibility", "FULL")
	set("/config/order-avro", "compatibility", "BACKWARD_TRANSITIVE")
	set("/config/alias", "alias", "order-avro")
	set("/mode/frozen", "mode", "READONLY")

	c.createTopic(validatedTopic, 1, "confluent.value.schema.validation=true", "gregor.schema.validation=payload")
	c.produce(c.kafka, &kgo.Record{Topic: validatedTopic, Value: []byte(validValue)})
}

func (c *Client) observeSchemas(f *facts) {
	var list []schema
	c.must(json.Unmarshal(c.registry("GET", "/schemas?deleted=true&subjectPrefix=:*:", nil, http.StatusOK), &list))
	for _, s := range list {
		line, err := json.Marshal(s)
		c.must(err)
		f.add("schema %s", line)
	}
	if len(list) == 0 {
		return
	}
	for _, target := range []string{"/contexts", "/config", "/config/order-avro", "/subjects/alias/versions", "/mode/frozen", "/subjects/money-proto/versions/1/referencedby"} {
		f.add("registry %s %s", target, c.registry("GET", target, nil, http.StatusOK))
	}
}
