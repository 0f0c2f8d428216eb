// Package fanout resizes the images of an album in parallel.
package fanout

import (
	"context"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Album is the input of ResizeAll.
type Album struct {
	Images []string `json:"images"`
}

// Resize is a placeholder for the real work. It returns the path of the thumbnail.
var Resize = pawl.NewStep("resize", func(_ context.Context, image string) (string, error) {
	return "thumbnails/" + image, nil
})

// ResizeAll resizes at most ten images at once, and returns the thumbnails in the order of the images.
var ResizeAll = pawl.NewDurable("resize_all", func(c *pawl.Context, album Album) ([]string, error) {
	return pawl.Each(c, album.Images, 10, func(c *pawl.Context, image string) (string, error) {
		return Resize.Call(c, image)
	})
})
