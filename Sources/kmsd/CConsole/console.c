/* SPDX-License-Identifier: Apache-2.0 */
#include "console.h"

/* C23, which clang knows in every mode; kmsd needs no file beside it. */
#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char api_js[] = {
#embed "Files/api.js"
};
static const unsigned char certificate_js[] = {
#embed "Files/certificate.js"
};
static const unsigned char chart_js[] = {
#embed "Files/chart.js"
};
static const unsigned char credential_js[] = {
#embed "Files/credential.js"
};
static const unsigned char dates_js[] = {
#embed "Files/dates.js"
};
static const unsigned char deed_js[] = {
#embed "Files/deed.js"
};
static const unsigned char dialog_js[] = {
#embed "Files/dialog.js"
};
static const unsigned char dom_js[] = {
#embed "Files/dom.js"
};
static const unsigned char export_js[] = {
#embed "Files/export.js"
};
static const unsigned char frame_js[] = {
#embed "Files/frame.js"
};
static const unsigned char icon_svg[] = {
#embed "Files/icon.svg"
};
static const unsigned char index_html[] = {
#embed "Files/index.html"
};
static const unsigned char keyactions_js[] = {
#embed "Files/keyactions.js"
};
static const unsigned char keyfile_js[] = {
#embed "Files/keyfile.js"
};
static const unsigned char live_js[] = {
#embed "Files/live.js"
};
static const unsigned char log_js[] = {
#embed "Files/log.js"
};
static const unsigned char main_js[] = {
#embed "Files/main.js"
};
static const unsigned char pages_css[] = {
#embed "Files/pages.css"
};
static const unsigned char parts_js[] = {
#embed "Files/parts.js"
};
static const unsigned char password_js[] = {
#embed "Files/password.js"
};
static const unsigned char people_js[] = {
#embed "Files/people.js"
};
static const unsigned char picker_js[] = {
#embed "Files/picker.js"
};
static const unsigned char policy_js[] = {
#embed "Files/policy.js"
};
static const unsigned char session_js[] = {
#embed "Files/session.js"
};
static const unsigned char style_css[] = {
#embed "Files/style.css"
};
static const unsigned char table_js[] = {
#embed "Files/table.js"
};
static const unsigned char totp_js[] = {
#embed "Files/totp.js"
};
static const unsigned char words_js[] = {
#embed "Files/words.js"
};
static const unsigned char approvals_changes_js[] = {
#embed "Files/approvals/changes.js"
};
static const unsigned char approvals_subjects_js[] = {
#embed "Files/approvals/subjects.js"
};
static const unsigned char audit_changes_js[] = {
#embed "Files/audit/changes.js"
};
static const unsigned char audit_patterns_js[] = {
#embed "Files/audit/patterns.js"
};
static const unsigned char audit_fold_js[] = {
#embed "Files/audit/fold.js"
};
static const unsigned char audit_totals_js[] = {
#embed "Files/audit/totals.js"
};
static const unsigned char fleet_cells_js[] = {
#embed "Files/fleet/cells.js"
};
static const unsigned char fleet_paging_js[] = {
#embed "Files/fleet/paging.js"
};
static const unsigned char fleet_reports_js[] = {
#embed "Files/fleet/reports.js"
};
static const unsigned char fleet_trouble_js[] = {
#embed "Files/fleet/trouble.js"
};
static const unsigned char keys_certify_js[] = {
#embed "Files/keys/certify.js"
};
static const unsigned char keys_chain_js[] = {
#embed "Files/keys/chain.js"
};
static const unsigned char keys_lastuse_js[] = {
#embed "Files/keys/lastuse.js"
};
static const unsigned char keys_names_js[] = {
#embed "Files/keys/names.js"
};
static const unsigned char keys_nginx_js[] = {
#embed "Files/keys/nginx.js"
};
static const unsigned char keys_retire_js[] = {
#embed "Files/keys/retire.js"
};
static const unsigned char keys_scope_js[] = {
#embed "Files/keys/scope.js"
};
static const unsigned char keys_site_js[] = {
#embed "Files/keys/site.js"
};
static const unsigned char keys_siterotation_js[] = {
#embed "Files/keys/siterotation.js"
};
static const unsigned char keys_token_js[] = {
#embed "Files/keys/token.js"
};
static const unsigned char keys_versions_js[] = {
#embed "Files/keys/versions.js"
};
static const unsigned char pages_app_js[] = {
#embed "Files/pages/app.js"
};
static const unsigned char pages_approvals_js[] = {
#embed "Files/pages/approvals.js"
};
static const unsigned char pages_apps_js[] = {
#embed "Files/pages/apps.js"
};
static const unsigned char pages_audit_js[] = {
#embed "Files/pages/audit.js"
};
static const unsigned char pages_fleet_js[] = {
#embed "Files/pages/fleet.js"
};
static const unsigned char pages_group_js[] = {
#embed "Files/pages/group.js"
};
static const unsigned char pages_groups_js[] = {
#embed "Files/pages/groups.js"
};
static const unsigned char pages_key_js[] = {
#embed "Files/pages/key.js"
};
static const unsigned char pages_keys_js[] = {
#embed "Files/pages/keys.js"
};
static const unsigned char pages_newkey_js[] = {
#embed "Files/pages/newkey.js"
};
static const unsigned char pages_overview_js[] = {
#embed "Files/pages/overview.js"
};
static const unsigned char pages_plugins_js[] = {
#embed "Files/pages/plugins.js"
};
static const unsigned char pages_server_js[] = {
#embed "Files/pages/server.js"
};
static const unsigned char pages_signin_js[] = {
#embed "Files/pages/signin.js"
};
static const unsigned char pages_site_js[] = {
#embed "Files/pages/site.js"
};
static const unsigned char pages_users_js[] = {
#embed "Files/pages/users.js"
};

#define FILE(name, bytes) {name, bytes, sizeof(bytes)}

static const struct console_file files[] = {
    FILE("api.js", api_js),
    FILE("certificate.js", certificate_js),
    FILE("chart.js", chart_js),
    FILE("credential.js", credential_js),
    FILE("dates.js", dates_js),
    FILE("deed.js", deed_js),
    FILE("dialog.js", dialog_js),
    FILE("dom.js", dom_js),
    FILE("export.js", export_js),
    FILE("frame.js", frame_js),
    FILE("icon.svg", icon_svg),
    FILE("index.html", index_html),
    FILE("keyactions.js", keyactions_js),
    FILE("keyfile.js", keyfile_js),
    FILE("live.js", live_js),
    FILE("log.js", log_js),
    FILE("main.js", main_js),
    FILE("pages.css", pages_css),
    FILE("parts.js", parts_js),
    FILE("password.js", password_js),
    FILE("people.js", people_js),
    FILE("picker.js", picker_js),
    FILE("policy.js", policy_js),
    FILE("session.js", session_js),
    FILE("style.css", style_css),
    FILE("table.js", table_js),
    FILE("totp.js", totp_js),
    FILE("words.js", words_js),
    FILE("approvals/changes.js", approvals_changes_js),
    FILE("approvals/subjects.js", approvals_subjects_js),
    FILE("audit/changes.js", audit_changes_js),
    FILE("audit/patterns.js", audit_patterns_js),
    FILE("audit/fold.js", audit_fold_js),
    FILE("audit/totals.js", audit_totals_js),
    FILE("fleet/cells.js", fleet_cells_js),
    FILE("fleet/paging.js", fleet_paging_js),
    FILE("fleet/reports.js", fleet_reports_js),
    FILE("fleet/trouble.js", fleet_trouble_js),
    FILE("keys/certify.js", keys_certify_js),
    FILE("keys/chain.js", keys_chain_js),
    FILE("keys/lastuse.js", keys_lastuse_js),
    FILE("keys/names.js", keys_names_js),
    FILE("keys/nginx.js", keys_nginx_js),
    FILE("keys/retire.js", keys_retire_js),
    FILE("keys/scope.js", keys_scope_js),
    FILE("keys/site.js", keys_site_js),
    FILE("keys/siterotation.js", keys_siterotation_js),
    FILE("keys/token.js", keys_token_js),
    FILE("keys/versions.js", keys_versions_js),
    FILE("pages/app.js", pages_app_js),
    FILE("pages/approvals.js", pages_approvals_js),
    FILE("pages/apps.js", pages_apps_js),
    FILE("pages/audit.js", pages_audit_js),
    FILE("pages/fleet.js", pages_fleet_js),
    FILE("pages/group.js", pages_group_js),
    FILE("pages/groups.js", pages_groups_js),
    FILE("pages/key.js", pages_key_js),
    FILE("pages/keys.js", pages_keys_js),
    FILE("pages/newkey.js", pages_newkey_js),
    FILE("pages/overview.js", pages_overview_js),
    FILE("pages/plugins.js", pages_plugins_js),
    FILE("pages/server.js", pages_server_js),
    FILE("pages/signin.js", pages_signin_js),
    FILE("pages/site.js", pages_site_js),
    FILE("pages/users.js", pages_users_js),
};

const struct console_file *console_files(size_t *count) {
    *count = sizeof(files) / sizeof(files[0]);
    return files;
}
