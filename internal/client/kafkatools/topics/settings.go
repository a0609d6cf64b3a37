package topics

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/config"
)

// parseSettings reads the arguments of --config. Like Kafka's tool, it validates them before the broker does.
func parseSettings(arguments []string) (map[string]string, error) {
	settings := map[string]string{}
	for _, argument := range arguments {
		pair := tool.Split(argument, "=")
		if len(pair) != 2 || strings.TrimSpace(pair[1]) == "" {
			return nil, tool.IllegalArgument(`requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".`)
		}
		settings[strings.TrimSpace(pair[0])] = strings.TrimSpace(pair[1])
	}
	for _, name := range tool.HashOrder(slices.Sorted(maps.Keys(settings)), tool.StringHash) {
		key, ok := config.Lookup(config.ScopeTopic, name)
		if !ok {
			return nil, tool.ErrorForCode(kerr.InvalidConfig.Code, new("Unknown topic config name: "+name))
		}
		// Rules about several keys are left to the broker, which knows the defaults.
		if invalid, ok := errors.AsType[*config.ValueError](config.ValidateTopic(map[string]string{name: settings[name]})); ok && invalid.Key == name {
			return nil, tool.Throw(tool.ConfigException, "%s", key.Rejection(settings[name]))
		}
	}
	return settings, nil
}
