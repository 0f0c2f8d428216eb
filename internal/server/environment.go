package server

import (
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/internal/editdistance"
)

const (
	variablePrefix = "PAWL_"
	dataVariable   = "PAWL_DATA"
	configVariable = "PAWL_CONFIG"
)

// otherVariables are the documented variables that are not settings of a node. A node may share its environment
// with the programs that read them. The names have no prefix.
var otherVariables = []string{
	// The CLI and the SDKs
	"ADDR", "BUILD", "CA_FILE", "CLIENT_CERT_FILE", "CLIENT_KEY_FILE", "CONTEXT", "CONTEXT_FILE", "DISCOVERY", "HEALTH_ADDR",
	"KEEPALIVE_TIMEOUT", "NAMESPACE", "OUTPUT", "TIMEOUT", "TOKEN_FILE", "UNCHECKED_MODULES", "WAKE_SECRET",
	// The backup store
	"S3_ADDRESSING_STYLE", "S3_INSTANCE_ROLE",
	// The commands that "pawl worker run" starts
	"ATTEMPT", "EXECUTION_ID", "IDEMPOTENCY_KEY", "LEASE", "TASK_ID",
	// The test kits and the tests
	"BINARY", "CORPUS", "EXECUTIONS", "FAULTS", "LEAK_EXECUTIONS", "LONG", "OUTAGE_SECONDS", "RUNS", "SEED", "SOAK", "TEST_LOGS",
}

var (
	// serviceLink matches the variables that Kubernetes defines for a Service, except for NAME_PORT.
	serviceLink = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$`)
	// pathSuffix matches the words that people append to the name of a variable that holds a path.
	pathSuffix = regexp.MustCompile(`(DIR|DIRECTORY|FOLDER|PATH|FILE|ROOT|VOLUME)$`)
	// otherNames matches the abbreviations and synonyms that people use for two variables, without separators.
	otherNames = map[string]*regexp.Regexp{
		dataVariable:   regexp.MustCompile(`^PAWL(DIR|DIRECTORY|(STORAGE|STORE|STATE|RAFT)(DIR|DIRECTORY|PATH)?)$`),
		configVariable: regexp.MustCompile(`^PAWL(CONF|CFG|CNF|CONFIGURATION|SETTINGS)(DIR|FILE|PATH)?$`),
	}
	// afterName matches the end of a malformed name, which may be a value: an environment file turns the line
	// "PAWL_CLUSTER_KEY: c2VjcmV0=" into one long name.
	afterName = regexp.MustCompile(`(?s)[^\w-].*`)
)

// SuspectVariable is a PAWL_ variable that is probably a mistake. It never holds the variable's value.
type SuspectVariable struct {
	// Name is the name of the variable.
	Name string
	// Nearest is the most similar known name. It is empty if the name is known and the value is empty.
	Nearest string
}

// SuspectVariables lists suspect variables in the order of their names.
type SuspectVariables []SuspectVariable

// FindSuspectVariables returns the PAWL_ variables that have an unknown name, and the settings of a node that
// have an empty value. environ has the format of os.Environ.
func FindSuspectVariables(environ []string) SuspectVariables {
	isEmpty := map[string]bool{}
	for _, pair := range environ {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(strings.ToUpper(name), variablePrefix) {
			isEmpty[name] = value == ""
		}
	}
	own := append(variableNames(Names()), configVariable)
	known := slices.Concat(own, variableNames(otherVariables))
	var suspects SuspectVariables
	for _, name := range slices.Sorted(maps.Keys(isEmpty)) {
		_, hasService := isEmpty[strings.TrimSuffix(name, "_PORT")+"_SERVICE_HOST"]
		switch {
		case name == "PAWL_TRACE_URL": // The released Compose file leaves it empty unless tracing is on.
		case isEmpty[name] && slices.Contains(own, name):
			suspects = append(suspects, SuspectVariable{Name: name})
		case slices.Contains(known, name), serviceLink.MatchString(name), hasService && strings.HasSuffix(name, "_PORT"):
		default:
			name = afterName.ReplaceAllString(name, "...")
			suspects = append(suspects, SuspectVariable{Name: name, Nearest: nearestVariable(name, known)})
		}
	}
	return suspects
}

// Warn logs one warning for each variable.
func (s SuspectVariables) Warn(log *slog.Logger) {
	for _, v := range s {
		if v.Nearest == "" {
			log.Warn("environment variable is empty, and overrides any value in the configuration file", "variable", v.Name)
		} else {
			log.Warn("ignored an unknown environment variable", "variable", v.Name, "nearest", v.Nearest)
		}
	}
}

// CheckInMemory returns a *ConfigError if a variable may be the reason why a node has no data directory. Call it
// only for such a node. hasFile reports whether the node has read a configuration file.
func (s SuspectVariables) CheckInMemory(hasFile bool) error {
	for _, v := range s {
		if !misspells(v.Name, dataVariable) && (hasFile || !misspells(v.Name, configVariable)) {
			continue
		}
		problem := "the variable is empty"
		if v.Nearest != "" {
			problem = "the variable is unknown (did you mean " + v.Nearest + "?)"
		}
		return &ConfigError{Setting: "data", Origin: "environment " + v.Name, Problem: problem +
			`, so the node would keep its data in memory and lose it on exit; correct or unset the variable, or pass --data="" to run in memory`}
	}
	return nil
}

func variableNames(names []string) []string {
	var out []string
	for _, name := range names {
		out = append(out, variablePrefix+strings.ToUpper(name))
	}
	return out
}

func nearestVariable(name string, known []string) string {
	for _, variable := range []string{dataVariable, configVariable} {
		if misspells(name, variable) {
			return variable
		}
	}
	return nearest(strings.ToUpper(name), known)
}

// misspells reports whether name is in otherNames, or differs from variable by one letter or in the order of its letters.
// It ignores case, separators and a suffix such as _DIR. The rule is narrow because a match can stop a node from
// starting: PAWL_DATABASE_URL is not a misspelling of PAWL_DATA.
func misspells(name, variable string) bool {
	separators := strings.NewReplacer("_", "", "-", "", ".", "")
	name = separators.Replace(strings.ToUpper(name))
	got, want := pathSuffix.ReplaceAllString(name, ""), separators.Replace(variable)
	letters := func(s string) []byte { return slices.Sorted(slices.Values([]byte(s))) }
	return otherNames[variable].MatchString(name) || editdistance.Levenshtein(got, want) <= 1 || slices.Equal(letters(got), letters(want))
}
