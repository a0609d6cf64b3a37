package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// pageRows is the number of rows that a list shows at once.
const pageRows = 100

// A column is a column of a list.
type column[T any] struct {
	key     string // the value of the parameter sort
	label   string
	numeric bool // aligned to the right, and sorted with the largest value first
	compare func(a, b *T) int
}

// textColumn returns a column that is sorted by text.
func textColumn[T any](key, label string, value func(*T) string) column[T] {
	return column[T]{key, label, false, func(a, b *T) int { return strings.Compare(value(a), value(b)) }}
}

// numberColumn returns a column that is sorted by a number.
func numberColumn[T any, N cmp.Ordered](key, label string, value func(*T) N) column[T] {
	return column[T]{key, label, true, func(a, b *T) int { return cmp.Compare(value(a), value(b)) }}
}

// plainColumn returns a column that cannot be sorted.
func plainColumn[T any](label string) column[T] { return column[T]{label: label} }

// A listing describes how to filter and sort rows of type T.
type listing[T any] struct {
	noun    string          // for the rows, in the plural
	prefix  string          // of the parameters q, show, sort and page, for a page with several lists
	text    func(*T) string // what the filter searches; nil for a list without a filter
	shared  bool            // q has no prefix, so that one filter applies to several lists
	columns []column[T]
	subsets []subset[T] // the values of the parameter show; the first is the default
}

// A subset is a part of a list that the reader can select.
type subset[T any] struct {
	key, label string
	has        func(*T) bool // nil for all rows
}

// A list is the part of a listing that a request selects. It is the argument of the templates "filter", "table" and
// "end-table".
type list[T any] struct {
	Rows    []*T // with format=json, the rows of all pages, unless the request names one
	Matches []*T // the rows of all pages
	Subsets []link
	Empty   bool // no subset has a row

	Noun, Prefix, Query string
	Headers             []header
	Kept                []parameter // the parameters that the filter's form must keep
	Total, Matched      int         // rows of the subset before and after the filter
	First, Last         int         // the numbers of the rows in Rows, from 1
	Previous, Next      string      // URLs
}

type header struct {
	Label, URL string
	Numeric    bool
	Sorted     string // the value of aria-sort
}

type parameter struct{ Name, Value string }

// apply filters, sorts and pages rows, and leaves the slice unchanged. Without the parameter sort, the rows keep their order.
func (s listing[T]) apply(r *request, rows []T) (*list[T], error) {
	filter := s.prefix + "q"
	if s.shared {
		filter = "q"
	}
	l := &list[T]{Noun: s.noun, Prefix: s.prefix, Query: strings.TrimSpace(r.param(filter)), Empty: len(rows) == 0, Rows: make([]*T, 0, len(rows))}
	selected, err := s.subset(r, l)
	if err != nil {
		return nil, err
	}
	query := strings.ToLower(l.Query)
	for i := range rows {
		if selected.has != nil && !selected.has(&rows[i]) {
			continue
		}
		l.Total++
		if query == "" || s.text == nil || strings.Contains(strings.ToLower(s.text(&rows[i])), query) {
			l.Rows = append(l.Rows, &rows[i])
		}
	}
	l.Matches, l.Matched = l.Rows, len(l.Rows)
	for _, name := range slices.Sorted(maps.Keys(r.query)) {
		if name != s.prefix+"q" && name != s.prefix+"page" && name != "format" {
			l.Kept = append(l.Kept, parameter{name, r.query.Get(name)})
		}
	}
	if err := s.sort(r, l); err != nil {
		return nil, err
	}
	return l, l.cut(r)
}

// subset returns the subset that the parameter show selects, and sets the links to all subsets.
func (s listing[T]) subset(r *request, l *list[T]) (selected subset[T], _ error) {
	if len(s.subsets) == 0 {
		return selected, nil
	}
	key := cmp.Or(r.param(s.prefix+"show"), s.subsets[0].key)
	var keys []string
	for _, u := range s.subsets {
		keys = append(keys, u.key)
		if u.key == key {
			selected = u
		}
		l.Subsets = append(l.Subsets, link{Label: u.label, URL: r.urlWith(s.prefix+"show", u.key, s.prefix+"page", ""), Current: u.key == key})
	}
	if !slices.Contains(keys, key) {
		return selected, errorf(http.StatusBadRequest, "invalid %sshow %q: want one of %s", s.prefix, key, strings.Join(keys, ", "))
	}
	return selected, nil
}

// sort orders the rows by the parameter sort, which is a column's key with an optional "-" for descending order.
func (s listing[T]) sort(r *request, l *list[T]) error {
	key, descending := strings.CutPrefix(r.param(s.prefix+"sort"), "-")
	var keys []string
	for _, c := range s.columns {
		h := header{Label: c.label, Numeric: c.numeric}
		if c.compare != nil {
			keys = append(keys, c.key)
			next := c.key
			if c.key == key && !descending || c.key != key && c.numeric {
				next = "-" + next
			}
			h.URL = r.urlWith(s.prefix+"sort", next, s.prefix+"page", "")
		}
		switch {
		case c.compare == nil || c.key != key:
		case descending:
			h.Sorted = "descending"
			sortRows(l.Rows, func(a, b *T) int { return c.compare(b, a) })
		default:
			h.Sorted = "ascending"
			sortRows(l.Rows, c.compare)
		}
		l.Headers = append(l.Headers, h)
	}
	if key != "" && !slices.Contains(keys, key) {
		return errorf(http.StatusBadRequest, "cannot sort %s by %q: want one of %s", s.noun, key, strings.Join(keys, ", "))
	}
	return nil
}

// sortRows is a stable sort. It breaks ties by position, because slices.SortStableFunc moves each row O(log² n) times.
func sortRows[T any](rows []*T, compare func(a, b *T) int) {
	type entry struct {
		row      *T
		position int
	}
	entries := make([]entry, len(rows))
	for i, row := range rows {
		entries[i] = entry{row, i}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(compare(a.row, b.row), a.position-b.position) })
	for i, e := range entries {
		rows[i] = e.row
	}
}

// cut keeps the rows of the requested page. A browser gets the last page if the list has become too short.
func (l *list[T]) cut(r *request) error {
	name, number := l.Prefix+"page", 1
	if r.param(name) != "" {
		n, err := r.integer(name, 1, 1<<20)
		if err != nil {
			return err
		}
		number = int(n)
	} else if r.format == formatJSON {
		return nil
	}
	pages := max((l.Matched+pageRows-1)/pageRows, 1)
	if r.format != formatJSON {
		number = min(number, pages)
	}
	l.First, l.Last = min((number-1)*pageRows, l.Matched)+1, min(number*pageRows, l.Matched)
	l.Rows = l.Rows[l.First-1 : l.Last]
	if number > 1 {
		l.Previous = r.urlWith(name, strconv.Itoa(number-1))
	}
	if number < pages {
		l.Next = r.urlWith(name, strconv.Itoa(number+1))
	}
	return nil
}
