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
	listControls
}

// listControls is the part of a list that does not depend on the type of the rows.
type listControls struct {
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

// An indexListing is a listing that refers to its rows by index. It is not generic, because the binary would contain a
// copy of its methods, and of the sort algorithm, for each type of row.
type indexListing struct {
	noun, prefix string
	shared       bool
	count        int // of the rows
	text         func(int) string
	columns      []indexColumn
	subsets      []indexSubset
}

type indexColumn struct {
	key, label string
	numeric    bool
	compare    func(a, b int) int
}

type indexSubset struct {
	key, label string
	has        func(int) bool
}

// apply filters, sorts and pages rows, and leaves the slice unchanged. Without the parameter sort, the rows keep their order.
func (s listing[T]) apply(r *request, rows []T) (*list[T], error) {
	l := &list[T]{}
	matches, err := s.index(rows).match(r, &l.listControls)
	if err != nil {
		return nil, err
	}
	l.Matches = make([]*T, len(matches))
	for i, index := range matches {
		l.Matches[i] = &rows[index]
	}
	start, end, err := l.selectPage(r)
	l.Rows = l.Matches[start:end]
	return l, err
}

// index binds the listing's functions to rows. A function that is nil stays nil.
func (s listing[T]) index(rows []T) *indexListing {
	x := &indexListing{
		noun: s.noun, prefix: s.prefix, shared: s.shared, count: len(rows),
		columns: make([]indexColumn, len(s.columns)), subsets: make([]indexSubset, len(s.subsets)),
	}
	if text := s.text; text != nil {
		x.text = func(row int) string { return text(&rows[row]) }
	}
	for i, c := range s.columns {
		x.columns[i] = indexColumn{key: c.key, label: c.label, numeric: c.numeric}
		if compare := c.compare; compare != nil {
			x.columns[i].compare = func(a, b int) int { return compare(&rows[a], &rows[b]) }
		}
	}
	for i, u := range s.subsets {
		x.subsets[i] = indexSubset{key: u.key, label: u.label}
		if has := u.has; has != nil {
			x.subsets[i].has = func(row int) bool { return has(&rows[row]) }
		}
	}
	return x
}

// match returns the rows that the request selects, in the requested order. It sets all controls except those for paging.
func (s *indexListing) match(r *request, l *listControls) ([]int, error) {
	filter := s.prefix + "q"
	if s.shared {
		filter = "q"
	}
	*l = listControls{Noun: s.noun, Prefix: s.prefix, Query: strings.TrimSpace(r.param(filter)), Empty: s.count == 0}
	selected, err := s.subset(r, l)
	if err != nil {
		return nil, err
	}
	query := strings.ToLower(l.Query)
	rows := make([]int, 0, s.count)
	for i := range s.count {
		if selected.has != nil && !selected.has(i) {
			continue
		}
		l.Total++
		if query == "" || s.text == nil || strings.Contains(strings.ToLower(s.text(i)), query) {
			rows = append(rows, i)
		}
	}
	l.Matched = len(rows)
	for _, name := range slices.Sorted(maps.Keys(r.query)) {
		if name != s.prefix+"q" && name != s.prefix+"page" && name != "format" {
			l.Kept = append(l.Kept, parameter{name, r.query.Get(name)})
		}
	}
	return rows, s.sort(r, l, rows)
}

// subset returns the subset that the parameter show selects, and sets the links to all subsets.
func (s *indexListing) subset(r *request, l *listControls) (selected indexSubset, _ error) {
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
// It breaks ties by index, because slices.SortStableFunc moves each row O(log² n) times.
func (s *indexListing) sort(r *request, l *listControls, rows []int) error {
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
			slices.SortFunc(rows, func(a, b int) int { return cmp.Or(c.compare(b, a), a-b) })
		default:
			h.Sorted = "ascending"
			slices.SortFunc(rows, func(a, b int) int { return cmp.Or(c.compare(a, b), a-b) })
		}
		l.Headers = append(l.Headers, h)
	}
	if key != "" && !slices.Contains(keys, key) {
		return errorf(http.StatusBadRequest, "cannot sort %s by %q: want one of %s", s.noun, key, strings.Join(keys, ", "))
	}
	return nil
}

// selectPage returns the range of the matches that is on the requested page. A browser gets the last page if the list has
// become too short.
func (l *listControls) selectPage(r *request) (start, end int, _ error) {
	name, number := l.Prefix+"page", 1
	if r.param(name) != "" {
		n, err := r.integer(name, 1, 1<<20)
		if err != nil {
			return 0, 0, err
		}
		number = int(n)
	} else if r.format == formatJSON {
		return 0, l.Matched, nil
	}
	pages := max((l.Matched+pageRows-1)/pageRows, 1)
	if r.format != formatJSON {
		number = min(number, pages)
	}
	l.First, l.Last = min((number-1)*pageRows, l.Matched)+1, min(number*pageRows, l.Matched)
	if number > 1 {
		l.Previous = r.urlWith(name, strconv.Itoa(number-1))
	}
	if number < pages {
		l.Next = r.urlWith(name, strconv.Itoa(number+1))
	}
	return l.First - 1, l.Last, nil
}
