package tool

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// List formats items as a Java collection: [a, b].
func List[T any](items []T) string { return "[" + Join(items, ", ") + "]" }

// Join formats each item as fmt.Sprint does, and puts separator between them.
func Join[T any](items []T, separator string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = fmt.Sprint(item)
	}
	return strings.Join(texts, separator)
}

// OrNull formats a nullable string.
func OrNull(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}

// UUID formats an ID as Kafka's Uuid.toString.
func UUID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Double is Double.toString: 1024.0, 1.0E7.
func Double(v float64) string {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "Infinity"
	case math.IsInf(v, -1):
		return "-Infinity"
	case abs == 0 || abs >= 1e-3 && abs < 1e7:
		return withFraction(strconv.FormatFloat(v, 'f', -1, 64))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(v, 'E', -1, 64), "E")
	n, _ := strconv.Atoi(exponent)
	return withFraction(mantissa) + "E" + strconv.Itoa(n)
}

func withFraction(number string) string {
	if strings.Contains(number, ".") {
		return number
	}
	return number + ".0"
}

// ParseInt is Integer.parseInt.
func ParseInt(s string) (int32, error) {
	n, err := parseInteger(s, 32)
	return int32(n), err
}

// ParseLong is Long.parseLong.
func ParseLong(s string) (int64, error) { return parseInteger(s, 64) }

func parseInteger(s string, bits int) (int64, error) {
	n, err := strconv.ParseInt(s, 10, bits)
	if err != nil {
		return 0, Throw(NumberFormatException, `For input string: "%s"`, s)
	}
	return n, nil
}

// Split is String.split with a literal separator. Unlike strings.Split, it drops empty strings at the end.
func Split(s, separator string) []string {
	parts := strings.Split(s, separator)
	for s != "" && len(parts) > 0 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}
	return parts
}

// Pattern compiles a regular expression that must match a whole string, as in String.matches. The syntax is RE2's,
// which lacks Java's lookaround and backreferences.
func Pattern(expression string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(expression); err != nil {
		return nil, err
	}
	return regexp.Compile(`^(?:` + expression + `)$`)
}

// StringHash is String.hashCode.
func StringHash(s string) (h int32) {
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + int32(unit)
	}
	return h
}

// IntHash is Integer.hashCode.
func IntHash(n int32) int32 { return n }

// PartitionHash is TopicPartition.hashCode.
func PartitionHash(topic string, partition int32) int32 { return 31*(31+partition) + StringHash(topic) }

// HashOrder returns distinct keys in the order in which a HashMap or HashSet iterates over them, after they were
// inserted one by one in the given order. Collectors.toSet, toMap and groupingBy fill their results that way.
func HashOrder[K any](keys []K, hash func(K) int32) []K { return HashOrderSized(keys, hash, 16) }

// HashOrderSized is HashOrder for a map that was created with an initial capacity, as in new HashMap<>(capacity).
// new HashSet<>(collection) uses max(len*4/3+1, 16), and new HashMap<>(map) uses len*4/3+1.
func HashOrderSized[K any](keys []K, hash func(K) int32, capacity int) []K {
	buckets := 1
	for buckets < capacity || len(keys) > buckets*3/4 {
		buckets *= 2
	}
	type slot struct{ bucket, index int }
	slots := make([]slot, len(keys))
	for i, key := range keys {
		h := uint32(hash(key))
		slots[i] = slot{int((h ^ h>>16) & uint32(buckets-1)), i}
	}
	slices.SortFunc(slots, func(a, b slot) int { return cmp.Or(a.bucket-b.bucket, a.index-b.index) })
	ordered := make([]K, len(keys))
	for i, s := range slots {
		ordered[i] = keys[s.index]
	}
	return ordered
}
