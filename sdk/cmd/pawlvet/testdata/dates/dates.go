// Package dates has functions that the package orders calls.
package dates

import "time"

func Today() int { return now().Day() }

func Day(t time.Time) int { return t.Day() }

func now() time.Time { return time.Now() }

func Keys[M ~map[string]int](m M) (keys []string) {
	for key := range m {
		keys = append(keys, key)
	}
	return keys
}
