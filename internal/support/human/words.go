package human

import "strconv"

// Count returns a number with its noun, as in "1 partition" or "3 partitions". The noun must form its plural with an s.
func Count[N ~int | ~int16 | ~int32 | ~int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.FormatInt(int64(n), 10) + " " + noun
}

// Nearest returns the candidate that is closest to a misspelled word, if one is close enough.
func Nearest(word string, candidates []string) (string, bool) {
	best, distance := "", min(max(2, len(word)/6), len(word)/2)+1
	for _, candidate := range candidates {
		if d := editDistance(word, candidate, distance); d < distance {
			best, distance = candidate, d
		}
	}
	return best, best != ""
}

// editDistance counts the insertions, deletions and replacements between a and b, or
// returns limit when there are at least that many.
func editDistance(a, b string, limit int) int {
	if max(len(a)-len(b), len(b)-len(a)) >= limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return min(row[len(b)], limit)
}
