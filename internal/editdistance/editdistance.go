// Package editdistance measures how similar two names are. The server and the CLI use it to suggest a correction for a
// mistyped name.
package editdistance

// Levenshtein returns the number of bytes to insert, delete or replace to turn a into b.
func Levenshtein(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		prior := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			prior, row[j+1] = row[j+1], min(row[j+1]+1, row[j]+1, prior+cost)
		}
	}
	return row[len(b)]
}
