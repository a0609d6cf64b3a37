package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

// A pair is two Avro schemas in JSON.
type pair struct{ reader, writer string }

// compareAvro compares gregor with Apache Avro's Java library on generated pairs of schemas.
func compareAvro() error {
	var input strings.Builder
	pairs := generatePairs(*seed, *pairCount)
	for _, p := range pairs {
		fmt.Fprintf(&input, "%s\t%s\n", p.reader, p.writer)
	}
	cmd := java("AvroResults")
	cmd.Stdin, cmd.Stderr = strings.NewReader(input.String()), os.Stderr
	output, err := cmd.Output()
	lines := slices.Collect(strings.Lines(string(output)))
	if err != nil || len(lines) != len(pairs) || len(pairs) == 0 {
		return errors.Join(fmt.Errorf("got %d results from Java for %d pairs", len(lines), len(pairs)), err)
	}

	var results, texts []error
	counts := map[string]int{}
	for i, p := range pairs {
		columns := strings.Split(strings.TrimSuffix(lines[i], "\n"), "\t")
		for result := range strings.SplitSeq(columns[0], ",") {
			counts[result]++
		}
		result, text := p.differences(columns[0], pair{columns[1], columns[2]})
		results, texts = append(results, result), append(texts, text)
	}
	compatible := counts["compatible"]
	report(shortest(results), "Apache Avro has the same result for %d pairs of seed %d: %d compatible, %d incompatible",
		len(pairs), *seed, compatible, len(pairs)-compatible-counts["invalid"])
	report(shortest(texts), "Apache Avro prints the same text for their schemas")
	report(checkCoverage(counts, len(pairs)), "the pairs have both results, and every type of incompatibility")
	return nil
}

// differences compares gregor's result and texts with Java's. Every generated schema must be valid for both.
func (p pair) differences(want string, printed pair) (result, text error) {
	reader, readerErr := avro.Compile(schema.Source{Text: p.reader})
	writer, writerErr := avro.Compile(schema.Source{Text: p.writer})
	err := errors.Join(readerErr, writerErr)
	if want == "invalid" {
		err = errors.Join(err, fmt.Errorf("invalid in Java: %s", printed.reader))
	}
	if err != nil {
		return fmt.Errorf("%w\n  reader %s\n  writer %s", err, p.reader, p.writer), nil
	}
	c := &schema.Comparison{Budget: schema.NewBudget(nil, schema.StepsMax)}
	reader.Compare(writer, c)
	if c.Err() != nil || (len(c.Found) == 0) != (want == "compatible") {
		result = fmt.Errorf("got %v (error %v), want %s\n  reader %s\n  writer %s", c.Found, c.Err(), want, p.reader, p.writer)
	}
	if got := (pair{reader.Canonical(false), writer.Canonical(false)}); got != printed {
		text = fmt.Errorf("got  %s\nwant %s", got, printed)
	}
	return result, text
}

// checkCoverage fails if the generator has become too one-sided to find differences.
func checkCoverage(counts map[string]int, total int) error {
	least := map[string]int{"compatible": total / 4}
	for _, result := range []string{"NAME_MISMATCH", "FIXED_SIZE_MISMATCH", "MISSING_ENUM_SYMBOLS", "READER_FIELD_MISSING_DEFAULT_VALUE", "TYPE_MISMATCH", "MISSING_UNION_BRANCH"} {
		least[result] = total / 100
	}
	for _, result := range slices.Sorted(maps.Keys(least)) {
		if counts[result] <= least[result] || counts["compatible"] > total*3/4 {
			return fmt.Errorf("the results of %d pairs are %v", total, counts)
		}
	}
	return nil
}

// shortest returns the number of errors with the shortest of them, or nil if all are nil.
func shortest(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	slices.SortStableFunc(errs, func(a, b error) int { return len(a.Error()) - len(b.Error()) })
	return fmt.Errorf("%d differences; the shortest are:\n%w", len(errs), errors.Join(errs[:min(len(errs), 5)]...))
}
