package service

import (
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// migrationWarnings names the entities that the current build cannot read after a promotion. v precedes the promotion.
func migrationWarnings(v fsm.View, c *fsm.PromoteBuild) []string {
	warnings := v.MigrationWarnings(c)
	for i := range warnings {
		warnings[i] = wire.ValidText(warnings[i])
	}
	return warnings
}
