package jsonschema

import (
	"math"
	"regexp/syntax"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// sampleTextMax limits a proposed string, and the pattern that it is derived from.
const sampleTextMax = 2000

// sampleNumbers proposes 1, and numbers at and between the limits.
func sampleNumbers(d demands) (proposals []*jsontree.Value) {
	number := func(keyword string) (float64, bool) {
		x, err := strconv.ParseFloat(d.keyword(keyword).Digits(), 64)
		return x, err == nil
	}
	step, ok := number("multipleOf")
	if !ok {
		step = 1
	}
	numbers, limits := []float64{1, step}, []float64(nil)
	for _, keyword := range []string{"minimum", "exclusiveMinimum", "maximum", "exclusiveMaximum"} {
		if limit, ok := number(keyword); ok {
			steps := math.Ceil(limit / step)
			numbers, limits = append(numbers, steps*step, (steps+1)*step, (steps-1)*step), append(limits, limit)
		}
	}
	if len(limits) > 0 {
		numbers = append(numbers, (limits[0]+limits[len(limits)-1])/2)
	}
	for _, x := range numbers {
		if !math.IsNaN(x) && !math.IsInf(x, 0) {
			proposals = append(proposals, jsontree.NewNumber(strconv.FormatFloat(x, 'g', 15, 64))) // 15 digits hide the rounding of floats
		}
	}
	return proposals
}

// sampleStrings proposes strings for the format, the pattern and the limits of the length.
func sampleStrings(d demands) (proposals []*jsontree.Value) {
	least := min(d.count("minLength"), sampleTextMax)
	texts := []string{sampleOfFormat(d.keyword("format").Str()), strings.Repeat("x", max(least, 1)), ""}
	if pattern := d.keyword("pattern").Str(); pattern != "" && len(pattern) <= sampleTextMax {
		if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil {
			texts = append(texts[:1], string(appendMatch(nil, parsed, 1)), string(appendMatch(nil, parsed, least)), texts[1])
		}
	}
	for _, text := range texts {
		proposals = append(proposals, jsontree.NewString(text))
	}
	return proposals
}

// sampleOfFormat returns a string in a format. gregor does not validate formats, but a consumer may.
func sampleOfFormat(format string) string {
	switch format {
	case "date-time":
		return schema.SampleTimestamp
	case "date":
		return schema.SampleDate
	case "time":
		return schema.SampleTimeOfDay + "Z"
	case "duration":
		return "PT1H"
	case "uuid":
		return schema.SampleUUID
	case "email", "idn-email":
		return "user@example.com"
	case "hostname", "idn-hostname":
		return "example.com"
	case "uri", "iri", "uri-reference", "iri-reference":
		return "https://example.com/"
	case "ipv4":
		return "192.0.2.1"
	case "ipv6":
		return "2001:db8::1"
	}
	return schema.SampleText
}

// appendMatch appends text that a regular expression probably matches. It repeats a part so many times if the expression allows that.
func appendMatch(text []rune, e *syntax.Regexp, repeats int) []rune {
	times := 1
	switch e.Op {
	case syntax.OpLiteral:
		return append(text, e.Rune...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return append(text, 'x')
	case syntax.OpCharClass:
		return appendMember(text, e.Rune)
	case syntax.OpAlternate:
		return appendMatch(text, e.Sub[0], repeats)
	case syntax.OpQuest:
		return text
	case syntax.OpStar, syntax.OpPlus:
		times = max(repeats, 1)
	case syntax.OpRepeat:
		times = max(e.Min, repeats)
		if e.Max >= 0 {
			times = min(times, e.Max)
		}
	}
	for range times {
		before := len(text)
		for _, part := range e.Sub {
			text = appendMatch(text, part, repeats)
		}
		if len(text) == before || len(text) > sampleTextMax {
			break
		}
	}
	return text
}

// appendMember appends a character of a class, which is a list of inclusive ranges. It prefers letters and digits.
func appendMember(text, ranges []rune) []rune {
	for _, c := range "aA1" {
		for i := 0; i < len(ranges); i += 2 {
			if ranges[i] <= c && c <= ranges[i+1] {
				return append(text, c)
			}
		}
	}
	return append(text, ranges[:min(1, len(ranges))]...)
}
