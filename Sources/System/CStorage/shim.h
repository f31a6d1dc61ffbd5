/* SPDX-License-Identifier: Apache-2.0 */
#include <sqlite3.h>
#include <zlib.h>

/* Whether one connection runs triggers. Swift cannot call sqlite3_db_config, which is variadic. */
static inline int CSQLite_set_triggers(sqlite3 *connection, int are_run) {
    return sqlite3_db_config(connection, SQLITE_DBCONFIG_ENABLE_TRIGGER, are_run, (int *)0);
}
