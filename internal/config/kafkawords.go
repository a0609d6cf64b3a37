package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// People search for Kafka's messages, and tests match them. So what a client gets begins with Kafka's words.

// InKafkaWords returns the message for a client whose configs of a scope have failed validation.
func InKafkaWords(scope Scope, err error) string {
	if unknown, ok := errors.AsType[*UnknownKeyError](err); ok {
		return unknown.inKafkaWords(scope)
	}
	if invalid, ok := errors.AsType[*ValueError](err); ok {
		return invalid.inKafkaWords(scope)
	}
	if readOnly, ok := errors.AsType[*ReadOnlyError](err); ok {
		return fmt.Sprintf("Cannot update these configs dynamically: [%s] (set it in server.properties and restart the node)", readOnly.Key)
	}
	if lags, ok := errors.AsType[*lagConflictError](err); ok {
		return fmt.Sprintf("conflict topic config setting min.compaction.lag.ms (%d) > max.compaction.lag.ms (%d)", lags.low, lags.high)
	}
	return err.Error()
}

func (e *UnknownKeyError) inKafkaWords(scope Scope) string {
	text := "Unknown topic config name: "
	switch scope {
	case ScopeGroup:
		text = "Unknown group config name: "
	case ScopeClientMetrics:
		text = "Unknown client metrics configuration: "
	}
	if e.Nearest == "" {
		return text + e.Key
	}
	return fmt.Sprintf("%s%s (did you mean %s?)", text, e.Key, e.Nearest)
}

func (e *ValueError) inKafkaWords(scope Scope) string {
	if scope == ScopeClientMetrics && e.Key == "interval.ms" && e.Want == pushIntervals {
		return fmt.Sprintf("Invalid value %s for interval.ms, interval must be between %d and %d (1 hour)", e.Value, pushIntervalMsMin, pushIntervalMsMax)
	}
	k, known := Lookup(scope, e.Key)
	if !known || e.Want != k.want() { // the rule involves more than this key
		return fmt.Sprintf("Invalid value %s for configuration %s: want %s", e.Value, e.Key, e.Want)
	}
	text := k.Rejection(e.Value)
	if strings.HasSuffix(text, notANumber+numberTypes[k.Type]) {
		return fmt.Sprintf("%s (want %s)", text, e.Want)
	}
	return text
}

const notANumber = "Not a number of type "

var numberTypes = map[Type]string{TypeShort: "SHORT", TypeInt: "INT", TypeLong: "LONG", TypeDouble: "DOUBLE"}

// Rejection says in Kafka's words why the key does not accept a value.
func (k *Key) Rejection(value string) string {
	shown, reason := k.explainRejection(value)
	return fmt.Sprintf("Invalid value %s for configuration %s: %s", shown, k.Name, reason)
}

// explainRejection also returns the value as Kafka shows it.
func (k *Key) explainRejection(value string) (shown, reason string) {
	switch {
	case k.Type == TypeBoolean:
		return value, "Expected value to be either true or false"
	case k.Type == TypeShort, k.Type == TypeInt, k.Type == TypeLong, k.Type == TypeDouble:
		return k.explainNumber(value)
	case strings.HasSuffix(k.Name, ".replication.throttled.replicas"):
		return "[" + value + "]", k.Name + " must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
	case k.Name == "share.auto.offset.reset":
		return value, fmt.Sprintf("Invalid value `%s` for configuration %s. The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.", value, k.Name)
	case k.rule.oneOf == nil:
		return value, "Value must be " + k.want()
	}
	if k.Type == TypeList {
		items := strings.Split(value, ",")
		if i := slices.IndexFunc(items, func(item string) bool { return !k.rule.allowsText(trim(item)) }); i >= 0 {
			value = trim(items[i])
		}
	}
	return value, "String must be one of: " + strings.Join(k.rule.oneOf, ", ")
}

func (k *Key) explainNumber(value string) (shown, reason string) {
	number, isNumber := parseJavaDouble(value)
	if bits, isInteger := map[Type]int{TypeShort: 16, TypeInt: 32, TypeLong: 64}[k.Type]; isInteger {
		_, err := parseInteger(value, bits)
		isNumber = err == nil
	} else if isNumber {
		value = formatDouble(number)
	}
	low, high, _ := strings.Cut(strings.TrimPrefix(k.Valid, "at least "), " to ")
	switch {
	case !isNumber:
		return value, notANumber + numberTypes[k.Type]
	case k.rule.also != "":
		return value, fmt.Sprintf("Value must be between %.0f and %.0f or equal to %s", k.rule.low, k.rule.high, k.rule.also)
	case number < k.rule.low:
		return value, "Value must be at least " + low
	case number > k.rule.high:
		return value, "Value must be no more than " + high
	}
	return value, "Value must be " + k.want()
}
