package config

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"strings"
)

// A SubscriptionError is a mistake in a client metrics subscription that Kafka reports as INVALID_REQUEST instead of
// INVALID_CONFIG.
type SubscriptionError struct{ Err error }

func (e *SubscriptionError) Error() string { return e.Err.Error() }
func (e *SubscriptionError) Unwrap() error { return e.Err }

// The limits of interval.ms are 100 ms and one hour. (Kafka class ClientMetricsConfigs)
const pushIntervalMsMin, pushIntervalMsMax = 100, 3_600_000

var pushIntervals = fmt.Sprintf("%d to %d", pushIntervalMsMin, pushIntervalMsMax)

// ValidateClientMetrics checks a client metrics subscription (resource type 16). It returns a *SubscriptionError or a
// *ValueError.
func ValidateClientMetrics(overrides map[string]string) error {
	err := validate(ScopeClientMetrics, overrides)
	if _, unknown := errors.AsType[*UnknownKeyError](err); unknown {
		return &SubscriptionError{err}
	}
	if err != nil {
		return err
	}
	if text, ok := overrides["interval.ms"]; ok {
		if ms, err := parseInteger(text, 32); err == nil && (ms < pushIntervalMsMin || ms > pushIntervalMsMax) {
			return &SubscriptionError{&ValueError{Key: "interval.ms", Value: text, Want: pushIntervals}}
		}
	}
	return checkMatches(overrides["match"])
}

// checkMatches checks the list of property=pattern that selects the clients of a subscription. Neither part may be
// empty. The pattern is everything after the first "=" (KAFKA-21041).
func checkMatches(list string) error {
	for _, item := range SplitList(list) {
		property, pattern, _ := strings.Cut(item, "=")
		if pattern == "" || !isClientProperty(strings.TrimSpace(property)) || !mayBeJavaPattern(strings.TrimSpace(pattern)) {
			return &ValueError{Key: "match", Value: list, Want: "a list of property=pattern with client_id, client_instance_id, " +
				"client_software_name, client_software_version, client_source_address or client_source_port"}
		}
	}
	return nil
}

func isClientProperty(name string) bool {
	switch name {
	case "client_id", "client_instance_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port":
		return true
	}
	return false
}

// mayBeJavaPattern returns false only for syntax errors that Go's and Java's regular expressions share. It accepts
// constructs that only Java supports, such as lookahead.
func mayBeJavaPattern(pattern string) bool {
	_, err := syntax.Parse(pattern, syntax.Perl)
	wrong, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return true
	}
	switch wrong.Code {
	case syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingBracket, syntax.ErrMissingRepeatArgument, syntax.ErrTrailingBackslash:
		return false
	}
	return true
}
