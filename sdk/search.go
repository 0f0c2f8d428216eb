package pawl

import (
	"context"
	"errors"
	"fmt"
	"iter"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Search selects executions or tasks. The zero value selects all.
type Search struct {
	// Query holds conditions in Conductor's query language, such as status = FAILED AND startTime >
	// 1700000000000.
	Query string
	// Text holds words and "quoted phrases". Each must occur in some field.
	Text string
	// Sort is field:ASC or field:DESC, several separated by |; newest first when empty.
	Sort string
	// Limit is the maximum total number of results; 0 for no limit.
	Limit int
	// Search is the text of a search box, and narrows the other fields. The server reads it as conditions
	// if it begins with a field and an operator. Otherwise it looks up an execution key, a correlation
	// id, a full or short id, or words.
	Search string
	// TimeZone applies to dates and times that have no zone: an IANA name such as Asia/Tokyo, or an offset
	// such as +09:00. The default is UTC, which releases up to 0.2.0 always use.
	TimeZone string
	// Mode, if it is not nil, receives the server's interpretation of Search before the first result.
	Mode *SearchMode
}

// SearchMode is the server's interpretation of Search.Search. It is empty if that field is empty.
type SearchMode string

// The search modes.
const (
	SearchConditions SearchMode = "conditions"
	SearchLookup     SearchMode = "lookup"
)

// recordMode stores the mode of a response. It fails if an older node has ignored the search text,
// because the response then contains results that do not match.
func (s Search) recordMode(mode string) error {
	if s.Search != "" && mode == "" {
		return errors.New("the node is too old to support Search.Search; upgrade it, or use Query and Text")
	}
	if s.Mode != nil {
		*s.Mode = SearchMode(mode)
	}
	return nil
}

// pageLimit is how many are asked for at a time.
const pageLimit = 1000

// Search iterates over the matching executions, without their payloads, and fetches pages as
// needed. An error ends the iteration. For an invalid query, it is an *Error with the location of
// the mistake. Executions that change during the iteration may or may not be included.
func (c *Client) Search(ctx context.Context, s Search) iter.Seq2[*apiv1.Execution, error] {
	return pages(s.Limit, func(cursor string, limit int32) ([]*apiv1.Execution, string, error) {
		resp, err := c.executions.List(ctx, &apiv1.ListExecutionsRequest{
			Query: s.Query, Text: s.Text, Sort: s.Sort, Search: s.Search, TimeZone: s.TimeZone, Cursor: cursor, Limit: limit,
		})
		if err == nil {
			err = s.recordMode(resp.SearchMode)
		}
		if err != nil {
			return nil, "", fmt.Errorf("search executions: %w", err)
		}
		return resp.Executions, resp.Next, nil
	})
}

// SearchTasks is like Search for tasks. Each attempt is a separate task.
func (c *Client) SearchTasks(ctx context.Context, s Search) iter.Seq2[*apiv1.FoundTask, error] {
	return pages(s.Limit, func(cursor string, limit int32) ([]*apiv1.FoundTask, string, error) {
		resp, err := c.tasks.List(ctx, &apiv1.ListTasksRequest{
			Query: s.Query, Text: s.Text, Sort: s.Sort, Search: s.Search, TimeZone: s.TimeZone, Cursor: cursor, Limit: limit,
		})
		if err == nil {
			err = s.recordMode(resp.SearchMode)
		}
		if err != nil {
			return nil, "", fmt.Errorf("search tasks: %w", err)
		}
		return resp.Tasks, resp.Next, nil
	})
}

// pages gives the items of one page after another, up to limit of them.
func pages[T any](limit int, page func(cursor string, limit int32) ([]T, string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		cursor, left := "", limit
		for {
			size := pageLimit
			if limit > 0 {
				size = min(size, left)
			}
			items, next, err := page(cursor, int32(size))
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if left -= len(items); next == "" || limit > 0 && left <= 0 {
				return
			}
			cursor = next
		}
	}
}
