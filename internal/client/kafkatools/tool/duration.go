package tool

import "github.com/gregor-kafka/gregor/internal/support/human"

// DurationMillis is Duration.parse(text).toMillis(), for ISO 8601 durations such as P1DT2H or PT0.5S.
func DurationMillis(text string) (int64, error) {
	if millis, ok := human.ISODurationMillis(text); ok {
		return millis, nil
	}
	return 0, Throw("java.time.format.DateTimeParseException", "Text cannot be parsed to a Duration")
}
