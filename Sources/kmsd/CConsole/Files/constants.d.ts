// kmsd generates constants.js in ConsoleFiles.swift. This file is only for the type check.

/** The days before an end in which there is something to do. */
export const soonDays: number;

/** The curve or size of a new key, by its type. */
export const defaultSizes: Record<string, string>;
