package access

import (
	"slices"
	"strconv"
	"strings"
)

// A build pattern has the form APPLICATION/*:*. It grants no step by itself: it extends the caller's other patterns to
// the application's builds. Otherwise it would grant every step, because a starter may choose any domain.

// noQueue matches no queue, because names that start with a $ are reserved.
const noQueue = "$none"

// QueuePatterns returns patterns that match exactly the queues on which a caller may work. It replaces each build
// pattern with its combinations, so the result needs only Match. The result is empty only without TaskWork.
//
// The patterns charge and shop/*:* grant charge, shop/BUILD:charge and shop/BUILD@DOMAIN:charge.
// The patterns eu:charge and shop/*:* grant eu:charge and shop/BUILD@eu:charge.
func (rs *Rules) QueuePatterns(c *Caller) []string {
	granted := rs.Patterns(c, TaskWork)
	plain := slices.DeleteFunc(slices.Clone(granted), isBuildPattern)
	if len(plain) == 0 && len(granted) > 0 {
		return []string{noQueue}
	}
	patterns := plain
	for _, pattern := range granted {
		if !isBuildPattern(pattern) {
			continue
		}
		builds, _, _ := strings.Cut(pattern, ":")
		for _, name := range plain {
			if strings.Contains(name, ":") {
				patterns = append(patterns, builds+"@"+name)
			} else {
				patterns = append(patterns, builds+":"+name)
			}
		}
	}
	return patterns
}

// allowsQueue allocates only if a build pattern matches the queue.
func (rs *Rules) allowsQueue(c *Caller, queue string) bool {
	if rs.anyGrant(c, TaskWork, func(patterns []string) bool { return matchingBuildPattern(patterns, queue) != "" }) {
		return MatchAny(rs.QueuePatterns(c), queue)
	}
	return rs.anyGrant(c, TaskWork, func(patterns []string) bool { return MatchAny(patterns, queue) })
}

// isBuildPattern accepts wildcards in the application, as in */*:*. A pattern that names a domain, a build or a step
// is not a build pattern.
func isBuildPattern(pattern string) bool {
	domain, step, _ := strings.Cut(pattern, ":")
	_, id, _ := strings.Cut(domain, "/")
	return matchesEveryPart(id) && matchesEveryPart(step)
}

func matchesEveryPart(part string) bool { return part != "" && strings.Trim(part, "*") == "" }

// matchingBuildPattern returns the first build pattern that matches a queue, or "". An empty queue stands for any.
func matchingBuildPattern(patterns []string, queue string) string {
	for _, p := range patterns {
		if isBuildPattern(p) && (queue == "" || Match(p, queue)) {
			return p
		}
	}
	return ""
}

// buildPatternHint explains why a build pattern does not grant a queue, or returns "". The queue is empty if the
// caller may not know it.
func buildPatternHint(patterns []string, queue string) string {
	pattern := matchingBuildPattern(patterns, queue)
	if pattern == "" {
		return ""
	}
	hint := "; " + pattern + " covers only the names that another pattern grants"
	if _, name, ok := strings.Cut(queue, ":"); ok {
		hint += ", so this queue also needs the pattern " + strconv.Quote(name)
	}
	return hint
}
