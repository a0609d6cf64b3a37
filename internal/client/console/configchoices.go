package console

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
)

// A suggestion is an entry in the list that a browser offers for a field. The field accepts other text too.
type suggestion struct {
	Value, Label string
	About        string // what the entry means
	Values       string // those that the field config-value offers for this entry, separated by spaces
}

// configChoiceRow adds the fields that choose one config from a list. It counts as a further line of the field configs.
func (f *changeForm) configChoiceRow(kind admin.ConfigKind) *changeForm {
	return f.row(&changeField{Name: "config-name", Label: "Config", Placeholder: "Type to search", Suggestions: configSuggestions(kind)},
		&changeField{Name: "config-value", Label: "Value", Helper: &changeOption{Value: "add-config", Label: "Add to the list"}})
}

// configSuggestions lists the keys that can be set on a kind of resource, and that have an effect in gregor.
func configSuggestions(kind admin.ConfigKind) (list []suggestion) {
	scope := config.ScopeBroker
	if kind == admin.TopicConfigs {
		scope = config.ScopeTopic
	}
	for _, k := range config.Keys(scope) {
		dynamic := k.Dynamic == config.ClusterWide || k.Dynamic == config.PerBroker && kind == admin.BrokerConfigs
		needsListener := strings.HasPrefix(k.Name, "ssl.") || strings.HasPrefix(k.Name, "sasl.")
		settable := scope == config.ScopeTopic || dynamic && !needsListener
		useful := !k.Internal && !k.Old() && k.Ignored == nil
		if settable && useful {
			list = append(list, suggestion{Value: k.Name, Label: k.Allowed(), About: k.Doc, Values: strings.Join(k.Choices(), " ")})
		}
	}
	return list
}

// chosenConfig returns the line that the fields of configChoiceRow stand for, or "" if both are empty.
func chosenConfig(in changeInput) (string, error) {
	switch name, value := in.text("config-name"), in.text("config-value"); {
	case name == "" && value == "":
		return "", nil
	case name == "":
		return "", fieldErrorf("config-name", "choose the config that gets this value")
	case value == "":
		return "", fieldErrorf("config-value", "enter a value, or clear the config's name; for an empty value, write %.100s= in the list", name)
	default:
		return name + "=" + value, nil
	}
}

// addChosenConfig moves the chosen config to the field configs, so that the user can choose another.
func addChosenConfig(_ *request, in changeInput, _ string) error {
	line, err := chosenConfig(in)
	if err != nil {
		return err
	}
	in["configs"] = []string{strings.TrimSpace(in.text("configs") + "\n" + line)}
	delete(in, "config-name")
	delete(in, "config-value")
	return nil
}
