package manual

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"
)

// The score of a passage is BM25 for its text, with additional points for its titles.
const (
	saturation    = 1.2 // BM25's k1
	lengthPenalty = 0.5 // BM25's b
	typicalBytes  = 700 // the length of a typical passage
	headingPoints = 1.5 // up to twice as many, if the heading has no other words
	pagePoints    = 1.0
	phraseFactor  = 1.5
)

// These limits keep an ordinary word that is also an SDK name, such as "retry", from hiding the guides.
const (
	resultsBeforeEntries = 3
	maxPromotedEntries   = 6
)

const sdkRoot = root + "sdk/"

var (
	// identifier matches a query that cannot be an ordinary word.
	identifier = regexp.MustCompile(`[_.(@]|[a-z][A-Z]`)
	// moduleQualifier matches the module before an SDK name.
	moduleQualifier = regexp.MustCompile(`^@?(pawl\w*|sdktest)\.((aio|testing|sql|langchain|langgraph|pydantic_ai|openai_agents)\.)?`)
)

// weightOf ranks guides above generated references, the contents and the pages for contributors.
func weightOf(address string) float64 {
	page, anchor, _ := strings.Cut(strings.TrimPrefix(address, root), "#")
	switch directory, _, _ := strings.Cut(page, "/"); directory {
	case "", "sdk", "internals", "decisions":
		return 0.3
	case "commands", "settings", "metrics", "permissions", "conductor-compatibility":
		if anchor != "" { // a search for the title still finds the page first
			return 0.5
		}
	}
	return 1
}

// hit records where a passage contains a term.
type hit struct {
	inText            int
	inHeading, inPage bool
}

// rank returns the passages that match a query, the best first.
func rank(passages []*passage, q query) (results []result) {
	hits, frequency := make([]hit, len(q.terms)), make([]int, len(q.terms))
	for _, p := range passages {
		found := 0
		for i, t := range q.terms {
			hits[i] = hit{t.count(p.foldedText), t.count(p.foldedHeading) > 0, t.count(p.foldedPage) > 0}
			if hits[i] != (hit{}) {
				frequency[i]++
				found++
			}
		}
		if found >= q.required {
			results = append(results, result{passage: p, hits: slices.Clone(hits)})
		}
	}
	rarity := make([]float64, len(q.terms))
	for i, n := range frequency {
		rarity[i] = math.Log(1 + float64(len(passages))/float64(n+1))
	}
	for i := range results {
		results[i].score = results[i].relevance(q, rarity)
	}
	slices.SortFunc(results, func(a, b result) int {
		return cmp.Or(cmp.Compare(b.score, a.score), strings.Compare(a.Address, b.Address))
	})
	return results
}

// relevance scores a result. rarity is the inverse document frequency of each term.
func (r result) relevance(q query, rarity []float64) float64 {
	var score, coverage, heading, headingHits float64
	length := 1 - lengthPenalty + lengthPenalty*float64(len(r.text))/typicalBytes
	for i, h := range r.hits {
		if h == (hit{}) {
			continue
		}
		coverage += rarity[i]
		n := float64(h.inText)
		score += rarity[i] * n * (saturation + 1) / (n + saturation*length)
		if h.inPage {
			score += rarity[i] * pagePoints
		}
		if h.inHeading {
			heading += rarity[i] * headingPoints
			headingHits++
		}
	}
	score += heading * (1 + min(headingHits/float64(strings.Count(r.foldedHeading, " ")+strings.Count(r.foldedHeading, "_")+1), 1))
	if strings.Contains(q.phrase, " ") && (indexWord(r.foldedHeading, q.phrase, 0) >= 0 || indexWord(r.foldedText, q.phrase, 0) >= 0) {
		score *= phraseFactor
	}
	return score * coverage * weightOf(r.Address)
}

// promoteEntries moves the SDK entries that a query names to the top. If the query may be an ordinary word,
// they follow the best other results.
func promoteEntries(results []result, text string) []result {
	name := strings.TrimSuffix(moduleQualifier.ReplaceAllString(text, ""), "()")
	var entries []result
	for _, matches := range []func(entry string) bool{
		func(entry string) bool { return entry == name },
		func(entry string) bool { return strings.EqualFold(entry, name) },
		func(entry string) bool { return strings.HasSuffix(entry, "."+name) },
	} {
		others := results[:0]
		for _, r := range results {
			if len(entries) < maxPromotedEntries && strings.HasPrefix(r.Address, sdkRoot) && matches(strings.TrimSuffix(r.Heading, "()")) {
				entries = append(entries, r)
			} else {
				others = append(others, r)
			}
		}
		results = others
	}
	at := 0
	for !identifier.MatchString(text) && at < min(resultsBeforeEntries, len(results)) && !strings.HasPrefix(results[at].Address, sdkRoot) {
		at++
	}
	return slices.Insert(results, at, entries...)
}
