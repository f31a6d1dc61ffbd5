// kmsd generates expiry.js from Expiry.swift. This file is only for the type check.

/** The days before an end in which there is something to do. */
export const soonDays: number;
