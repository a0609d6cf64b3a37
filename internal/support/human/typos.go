package human

import (
	"slices"
	"unicode"
)

// IsSeparator reports whether a character of a name is neither a letter nor a digit.
func IsSeparator(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) }

// Typos returns the number of typos between two names: 0, 1, or 2 for any higher number. A typo is a character that is
// added, missing or replaced, or two neighbors that are swapped. Case and separators do not count.
func Typos(a, b string) int {
	long, short := lettersOf(a), lettersOf(b)
	if len(long) < len(short) {
		long, short = short, long
	}
	for len(short) > 0 && long[0] == short[0] {
		long, short = long[1:], short[1:]
	}
	if len(long) == 0 {
		return 0
	}
	added := slices.Equal(long[1:], short)
	replaced := len(short) > 0 && slices.Equal(long[1:], short[1:])
	swapped := len(short) > 1 && long[0] == short[1] && long[1] == short[0] && slices.Equal(long[2:], short[2:])
	if added || replaced || swapped {
		return 1
	}
	return 2
}

func lettersOf(name string) []rune {
	letters := make([]rune, 0, len(name))
	for _, c := range name {
		if !IsSeparator(c) {
			letters = append(letters, unicode.ToLower(c))
		}
	}
	return letters
}
