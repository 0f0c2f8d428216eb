// This file is CommonJS in both builds, because only one of them has import.meta.
export const directory = __dirname
