package launcher

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

const (
	actionCreate       = "create"
	actionCreateTopics = "createTopics"
	actionStart        = "start"
	actionStop         = "stop"
	actionKill         = "kill"
	actionRestart      = "restart"
	actionExit         = "exit"
)

// A request is one line of the input.
type request struct {
	Action string `json:"action"`
	Topics Topics `json:"topics"`
	Node   *int   `json:"node"` // nil for all nodes

	// Only for create.
	Nodes        *int              `json:"nodes"`
	NodeIDs      []int             `json:"nodeIds"`
	Ports        []int             `json:"ports"`
	Listeners    []string          `json:"listeners"`
	TLS          bool              `json:"tls"`
	Users        map[string]string `json:"users"`
	ACLs         []string          `json:"acls"`
	Registry     bool              `json:"registry"`
	RegistryPort int               `json:"registryPort"`
	Settings     settings          `json:"settings"`

	err error // why the line is invalid
}

func (r request) options() Options {
	spec := testcluster.Spec{NodeIDs: r.NodeIDs, Ports: r.Ports, Listeners: r.Listeners, TLS: r.TLS, Users: r.Users, ACLs: r.ACLs, Settings: r.Settings}
	if r.Nodes != nil {
		spec.Nodes = *r.Nodes
	}
	return Options{Spec: spec, Registry: r.Registry, RegistryPort: r.RegistryPort, Topics: r.Topics}
}

// fieldsOf returns the fields that a request may have besides its action.
func fieldsOf(action string) ([]string, error) {
	switch action {
	case actionCreate:
		return []string{"nodes", "nodeIds", "ports", "listeners", "tls", "users", "acls", "registry", "registryPort", "settings", "topics"}, nil
	case actionCreateTopics:
		return []string{"topics"}, nil
	case actionStart, actionStop, actionKill, actionRestart:
		return []string{"node"}, nil
	case actionExit:
		return nil, nil
	}
	return nil, fmt.Errorf("action %q: want create, createTopics, start, stop, kill, restart or exit", action)
}

func parseRequest(line []byte) request {
	var r request
	given, err := decodeObject(line, &r)
	if err != nil {
		return request{err: err}
	}
	allowed, err := fieldsOf(r.Action)
	if err == nil {
		err = checkFields(given, append(allowed, "action"))
	}
	if err != nil {
		return request{err: err}
	}
	return r
}

// decodeObject decodes a JSON object, and returns the names of its fields.
func decodeObject(text []byte, into any) ([]string, error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return nil, fmt.Errorf("want a JSON object, not %.60q", text)
	}
	names := slices.Sorted(maps.Keys(fields))
	for _, name := range names {
		if err := decodeField(name, fields[name], into); err != nil {
			return names, err
		}
	}
	return names, nil
}

// decodeField decodes one field by itself, because package json does not name the field in an error of an UnmarshalJSON method.
func decodeField(name string, value json.RawMessage, into any) error {
	object, err := json.Marshal(map[string]json.RawMessage{name: value})
	if err != nil {
		return err
	}
	err = json.Unmarshal(object, into)
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s cannot be %.60s", name, value)
	}
	return err
}

func checkFields(given, allowed []string) error {
	for _, name := range given {
		if !slices.Contains(allowed, name) {
			return fmt.Errorf("unknown field %q: want %s", name, strings.Join(allowed, ", "))
		}
	}
	return nil
}

// settings are broker configs or topic configs.
type settings map[string]string

// UnmarshalJSON also accepts numbers, booleans and units such as 7d.
func (s *settings) UnmarshalJSON(text []byte) error {
	var values map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&values); err != nil {
		return err
	}
	*s = settings{}
	for key, value := range values {
		switch value.(type) {
		case string, json.Number, bool:
			(*s)[key] = admin.ExpandUnit(key, fmt.Sprint(value))
		default:
			return fmt.Errorf("the value of %q must be a string, a number or a boolean", key)
		}
	}
	return nil
}

// A Topic has -1 where the broker's default applies.
type Topic struct {
	Partitions int32    `json:"partitions"`
	Replicas   int16    `json:"replicas"`
	Configs    settings `json:"configs"`
}

// Topics are the topics to create, by name.
type Topics map[string]Topic

// UnmarshalJSON also accepts a list of names.
func (t *Topics) UnmarshalJSON(text []byte) error {
	objects := map[string]json.RawMessage{}
	var names []string
	if json.Unmarshal(text, &names) != nil && json.Unmarshal(text, &objects) != nil {
		return errors.New("topics must be a list of names, or an object with the options of each topic")
	}
	for _, name := range names {
		objects[name] = json.RawMessage("{}")
	}
	*t = Topics{}
	for name, object := range objects {
		options := Topic{Partitions: -1, Replicas: -1}
		given, err := decodeObject(object, &options)
		if err == nil {
			err = checkFields(given, []string{"partitions", "replicas", "configs"})
		}
		if err != nil {
			return fmt.Errorf("topic %q: %w", name, err)
		}
		(*t)[name] = options
	}
	return nil
}
