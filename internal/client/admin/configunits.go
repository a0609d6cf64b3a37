package admin

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ExpandUnit converts a config's value with a unit, such as 7d or 10GiB, to the number that brokers expect. It returns any other
// value unchanged, for the broker to validate. That includes the values of unknown keys, because a plugin may have units of its own.
func ExpandUnit(key, value string) string {
	text := strings.TrimSpace(value)
	if text == "" || !unicode.IsDigit(rune(text[0])) || !unicode.IsLetter(rune(text[len(text)-1])) || !isNumericKey(key) {
		return value
	}
	if unit := timeUnitOf(key); unit != 0 {
		d, ok := ParseAge(strings.ReplaceAll(text, " ", ""))
		d = d.Round(time.Microsecond) // a fraction of a day is not exact
		if !ok || d%unit != 0 {
			return value
		}
		return strconv.FormatInt(int64(d/unit), 10)
	}
	if endsWithAny(key, ".per.second", ".rate") {
		text = strings.TrimSuffix(text, "/s")
	}
	n, err := human.ParseBytes(text)
	if err != nil || !strings.Contains(key, ".bytes") && !endsWithAny(key, ".buffer.size", ".receive.size", ".throttled.rate") {
		return value
	}
	return strconv.FormatInt(n, 10)
}

func isNumericKey(name string) bool {
	return slices.ContainsFunc([]config.Scope{config.ScopeTopic, config.ScopeBroker, config.ScopeGroup, config.ScopeClientMetrics}, func(s config.Scope) bool {
		k, ok := config.Lookup(s, name)
		return ok && slices.Contains([]config.Type{config.TypeShort, config.TypeInt, config.TypeLong, config.TypeDouble}, k.Type)
	})
}

// timeUnitOf returns the unit that ends the name of a key, or 0.
func timeUnitOf(key string) time.Duration {
	return map[string]time.Duration{
		"ms": time.Millisecond, "millis": time.Millisecond, "secs": time.Second, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour,
	}[key[strings.LastIndexByte(key, '.')+1:]]
}

func endsWithAny(s string, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(s, suffix) })
}
