/** Returns a path of the console for a return address from the URL. Any other address leads to the home page. */
export const localPath = (address = ''): string =>
  /^(?!(\/ns\/[^/]*)?\/([/\\]|login|auth\/|docs))\/[!-~]*$/.test(address) ? address : '/'
