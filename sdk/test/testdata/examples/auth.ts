/** The authentication that the README leaves to its reader. */
export const authenticate = (header?: string | null): string => header ?? "";
