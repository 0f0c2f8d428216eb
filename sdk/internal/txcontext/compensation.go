package txcontext

import (
	"fmt"
	"slices"
	"sync"
)

// A compensation's task does not name the step that it undoes, so the declarations of the process must identify it.
var (
	mu            sync.Mutex
	compensated   = map[string][]string{} // the steps that declare each compensation
	transactional = map[string]bool{}
)

// DeclareCompensation records that a step declares the compensation with these current and earlier names.
func DeclareCompensation(step string, names []string) {
	mu.Lock()
	defer mu.Unlock()
	for _, name := range names {
		if !slices.Contains(compensated[name], step) {
			compensated[name] = append(compensated[name], step)
		}
	}
}

// DeclareTransactional records that a step is transactional.
func DeclareTransactional(step string) {
	mu.Lock()
	defer mu.Unlock()
	transactional[step] = true
}

// CheckCompensation returns an error unless the process declares that the compensation undoes only transactional steps.
func CheckCompensation(name string) error {
	mu.Lock()
	defer mu.Unlock()
	if len(compensated[name]) == 0 {
		return fmt.Errorf("this program does not declare the step that %s undoes; declare it with pawlsql.NewStep and pawl.CompensatedBy", name)
	}
	for _, step := range compensated[name] {
		if !transactional[step] {
			return fmt.Errorf("%s undoes the step %s, which is not transactional; declare that step with pawlsql.NewStep, "+
				"or give it a compensation that uses Attempt.CompensatedKey", name, step)
		}
	}
	return nil
}
