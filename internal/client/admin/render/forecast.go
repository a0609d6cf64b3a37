package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Limits of the text of a forecast. Its JSON form has everything.
const (
	forecastSettingsMax = 10
	forecastTopicsMax   = 5
)

// Forecast returns ForecastSentences as warnings, or "" if f is nil.
func Forecast(f *admin.Forecast) string { return warnings(ForecastSentences(f)) }

// ForecastSentences says which settings keep less, and how many records that deletes. f may be nil.
func ForecastSentences(f *admin.Forecast) (list []string) {
	if f == nil {
		return nil
	}
	list = slices.Clone(f.Settings[:min(len(f.Settings), forecastSettingsMax)])
	if more := len(f.Settings) - len(list); more > 0 {
		list = append(list, "and "+human.Count(more, "more such setting"))
	}
	var expiring, compacted []admin.TopicForecast
	var reasons []string
	unknown := map[string][]admin.TopicForecast{} // by reason
	for _, t := range f.Topics {
		if t.Expired > 0 {
			expiring = append(expiring, t)
		}
		if t.Compacted && t.Records > 0 {
			compacted = append(compacted, t)
		}
		if t.Reason == "" {
			continue
		}
		if unknown[t.Reason] == nil {
			reasons = append(reasons, t.Reason)
		}
		unknown[t.Reason] = append(unknown[t.Reason], t)
	}
	if expiring != nil {
		limit := "up to "
		if slices.ContainsFunc(expiring, func(t admin.TopicForecast) bool { return t.Estimated }) {
			limit = "up to about "
		}
		list = append(list, "the change deletes "+limit+recordsIn(expiring, func(t admin.TopicForecast) int64 { return t.Expired }))
	}
	if compacted != nil {
		list = append(list, "compaction may delete up to "+recordsIn(compacted, func(t admin.TopicForecast) int64 { return t.Records }))
	}
	for _, reason := range reasons {
		names := topicsInWords(unknown[reason], func(t admin.TopicForecast) string { return t.Topic })
		list = append(list, fmt.Sprintf("the change may delete an unknown number of records in %s: %s", names, reason))
	}
	for _, reason := range f.Incomplete {
		list = append(list, "the change may delete records that are not counted, because "+reason)
	}
	if !f.MayExpire() && !f.MayCompact() {
		list = append(list, "the change deletes no record now")
	}
	return list
}

// recordsIn returns the sum of a count, and the topics with the highest ones. It sorts topics.
func recordsIn(topics []admin.TopicForecast, count func(admin.TopicForecast) int64) string {
	var sum int64
	for _, t := range topics {
		sum += count(t)
	}
	slices.SortStableFunc(topics, func(a, b admin.TopicForecast) int { return cmp.Compare(count(b), count(a)) })
	return human.GroupedCount(sum, "record") + " in " + topicsInWords(topics, func(t admin.TopicForecast) string {
		switch {
		case len(topics) > 1:
			return fmt.Sprintf("%s (%s)", t.Topic, human.Grouped(count(t)))
		case sum < t.Records:
			return fmt.Sprintf("%s, out of %s", t.Topic, human.Grouped(t.Records))
		}
		return t.Topic
	})
}

func topicsInWords(topics []admin.TopicForecast, item func(admin.TopicForecast) string) string {
	if len(topics) == 1 {
		return "topic " + item(topics[0])
	}
	var items []string
	for _, t := range topics[:min(len(topics), forecastTopicsMax)] {
		items = append(items, item(t))
	}
	if more := len(topics) - len(items); more > 0 {
		items = append(items, fmt.Sprintf("and %d more", more))
	}
	return human.Count(len(topics), "topic") + ": " + strings.Join(items, ", ")
}
