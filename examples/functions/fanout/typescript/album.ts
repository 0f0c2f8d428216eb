import * as pawl from '@pawlhq/sdk'

// The step stands in for an image library.
export const resize = pawl.step('resize', (image: string) => `thumbnails/${image}`)

// Each image is retried separately. The results have the order of the images.
export const resizeAll = pawl.durableFn('resize_all', async (album: { images: string[] }) => {
  return pawl.each(album.images, resize, { limit: 10 })
})
