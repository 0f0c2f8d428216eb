import * as pawl from '@pawlhq/sdk'

export const calculateTax = pawl.step('calculate_tax', (total: number) => Math.floor(total / 5))

export const processOrder = pawl.durableFn('process_order', async ({ total }: { total: number }) => {
  const tax = await calculateTax(total)
  const parcel = await pawl.waitFor<{ id: string }>('fulfilled')
  return { tax, parcel }
})
