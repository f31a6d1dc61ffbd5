/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Swift 6.3 emits writable sections named .rodata. GNU ld merges them with the real constants, and then silently omits
 * RELRO. They only need relocations, so they belong to the data that the loader protects afterwards.
 */
SECTIONS {
    .data.rel.ro.swift : { INPUT_SECTION_FLAGS (SHF_WRITE) *(.rodata .rodata.*) }
} INSERT BEFORE .data.rel.ro;
