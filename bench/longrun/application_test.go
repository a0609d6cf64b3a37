//go:build linux

package main

import "testing"

func TestSumsAcceptOnlyTheNextResult(t *testing.T) {
	for name, third := range map[string]string{
		"correct": "3 111", "repeated result": "2 44", "repeated input": "3 81", "lost input": "3 141", "lost result": "4 208", "lost state": "1 67",
	} {
		number, err := sums{"classic 7": 2}.add("classic 7", third)
		if (err == nil) != (name == "correct") || err == nil && number != 67 {
			t.Errorf("%s: got the number %d and %v", name, number, err)
		}
	}
}
