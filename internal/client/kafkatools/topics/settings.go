package topics

import (
	"errors"
	"maps"
	"slices"
	"strconv"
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
			value, reason := explain(key, settings[name])
			return nil, tool.Throw(tool.ConfigException, "Invalid value %s for configuration %s: %s", value, name, reason)
		}
	}
	return settings, nil
}

// explain says why a value is invalid, in Kafka's words for the types and the common rules. It also returns the value
// as Kafka shows it.
func explain(key *config.Key, value string) (shown, reason string) {
	switch key.Type {
	case config.TypeBoolean:
		return value, "Expected value to be either true or false"
	case config.TypeInt:
		if _, err := tool.ParseInt(value); err != nil {
			return value, "Not a number of type INT"
		}
	case config.TypeLong:
		if _, err := tool.ParseLong(value); err != nil {
			return value, "Not a number of type LONG"
		}
	case config.TypeDouble:
		number, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return value, "Not a number of type DOUBLE"
		}
		value = tool.Double(number)
	}
	if words, ok := strings.CutPrefix(key.Valid, "one of "); ok {
		for item := range strings.SplitSeq(value, ",") {
			if item = strings.TrimSpace(item); key.Type == config.TypeList && !slices.Contains(strings.Split(words, ", "), item) {
				return item, "String must be one of: " + words
			}
		}
		return value, "String must be one of: " + words
	}
	low, high, _ := strings.Cut(strings.TrimPrefix(key.Valid, "at least "), " to ")
	number, _ := strconv.ParseFloat(value, 64)
	if limit, err := strconv.ParseFloat(low, 64); err == nil && number < limit {
		return value, "Value must be at least " + low
	}
	if limit, err := strconv.ParseFloat(high, 64); err == nil && number > limit {
		return value, "Value must be no more than " + high
	}
	return value, "Value must be " + key.Valid
}
