package configs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A change is what --add-config, --add-config-file and --delete-config request.
type change struct {
	set    map[string]string
	remove []string
}

// setKeys returns the keys of set in the order of Kafka's messages.
func (ch change) setKeys() []string {
	return tool.HashOrder(slices.Sorted(maps.Keys(ch.set)), tool.StringHash)
}

func (c *command) alterEntity(ctx context.Context) error {
	ch, err := c.readChange()
	if err != nil {
		return err
	}
	switch {
	case c.hasType(users, clients):
		err = c.alterUserOrClient(ctx, ch)
	case c.hasType(ips):
		err = c.alterIP(ctx, ch)
	default:
		err = c.alterResource(ctx, ch)
	}
	switch {
	case err != nil:
		return err
	case c.names[0] == "":
		fmt.Fprintf(c.out, "Completed updating default config for %s in the cluster.\n", c.types[0])
	default:
		fmt.Fprintf(c.out, "Completed updating config for %s %s.\n", singular(c.types[0]), c.names[0])
	}
	return nil
}

func singular(entityType string) string { return strings.TrimSuffix(entityType, "s") }

func (o *options) readChange() (ch change, err error) {
	switch {
	case o.addFile.Has():
		ch.set, err = readSettings(o.addFile.Value())
	case o.add.Has():
		ch.set, err = parseSettings(o.add.Value())
	}
	if err != nil {
		return ch, err
	}
	for _, key := range ch.setKeys() {
		if strings.Trim(strings.ToLower(key), "abcdefghijklmnopqrstuvwxyz0123456789$._-") != "" {
			return ch, tool.IllegalArgument("Invalid character found for config key: %s", key)
		}
	}
	for _, key := range o.remove.Values() {
		ch.remove = append(ch.remove, strings.TrimSpace(key))
	}
	return ch, nil
}

func readSettings(path string) (map[string]string, error) {
	text, err := textfile.ReadProperties(path)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for p, err := range config.ParseProperties(string(text)) {
		if err != nil {
			return nil, tool.IllegalArgument("%s: %v", path, err)
		}
		settings[p.Key] = p.Value
	}
	if len(settings) == 0 {
		return nil, tool.IllegalArgument("%s has no settings", path)
	}
	return settings, nil
}

// parseSettings reads k1=v1,k2=[v2,v3]. Square brackets protect commas and equals signs, and are then removed.
func parseSettings(text string) (map[string]string, error) {
	pairs := splitOutsideBrackets(text, ',')
	for len(pairs) > 1 && pairs[len(pairs)-1] == "" {
		pairs = pairs[:len(pairs)-1]
	}
	settings := map[string]string{}
	for _, pair := range pairs {
		parts := splitOutsideBrackets(pair, '=')
		if len(parts) != 2 {
			return nil, tool.IllegalArgument(`Invalid entity config: all configs to be added must be in the format "key=val" or  ` +
				`"key=[val1,val2]" to group values which contain commas.`)
		}
		settings[strings.TrimSpace(parts[0])] = strings.TrimSpace(strings.NewReplacer("[", "", "]", "").Replace(parts[1]))
	}
	return settings, nil
}

// splitOutsideBrackets splits at each separator unless the next bracket after it is a closing one.
func splitOutsideBrackets(text string, separator byte) (parts []string) {
	end, inside := len(text), false
	for i := len(text) - 1; i >= 0; i-- {
		switch c := text[i]; {
		case c == '[' || c == ']':
			inside = c == ']'
		case c == separator && !inside:
			parts, end = append(parts, text[i+1:end]), i
		}
	}
	parts = append(parts, text[:end])
	slices.Reverse(parts)
	return parts
}

// without returns the keys that known rejects.
func without(keys []string, known func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(keys), known)
}
