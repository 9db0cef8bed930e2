#include "ops/cli/postfix/postfix_names.h"

#include <algorithm>
#include <array>
#include <map>

namespace holdfast::cli {
namespace {

struct Group {
  PostfixVerdict verdict;
  std::string_view reason;
  std::string_view names;
  std::string_view harmless = {};  // As in PostfixMeaning.
};

// Together with those that postfix_import.cc and its neighbours read, these are all names of
// postconf(5).
constexpr Group kGroups[] = {
    {PostfixVerdict::kNotPossible,
     "content inspection is not supported: no mail is refused, changed or marked by these checks",
     "message_reject_characters message_strip_characters "
     "milter_header_checks mime_header_checks nested_header_checks smtp_body_checks "
     "smtp_mime_header_checks smtp_nested_header_checks"},
    {PostfixVerdict::kNotPossible,
     "milters cannot be selected by client address: only those of smtpd_milters are imported",
     "smtpd_milter_maps"},
    {PostfixVerdict::kNoMeaning, "no service uses it",
     "maps_rbl_domains non_smtpd_milters postscreen_dnsbl_sites smtpd_milters"},
    {PostfixVerdict::kNotPossible, "mail is deferred if this relay is itself the best MX host",
     "best_mx_transport"},
    {PostfixVerdict::kNotPossible,
     "clients cannot authenticate with a certificate: trust their network, or create a user",
     "relay_clientcerts smtpd_tls_ask_ccert smtpd_tls_req_ccert"},
    {PostfixVerdict::kNoMeaning, "no route presents this certificate",
     "smtp_tls_cert_file smtp_tls_chain_files smtp_tls_dcert_file smtp_tls_eccert_file"},
    {PostfixVerdict::kNotPossible, "SNI is not supported: all clients get the same certificate",
     "tls_server_sni_maps"},
    {PostfixVerdict::kNotPossible, "replies are not rewritten: use `reply_rules` to defer mail",
     "default_delivery_status_filter smtp_delivery_status_filter smtp_reply_filter"},
    {PostfixVerdict::kNotPossible, "permanent errors are not converted to temporary ones",
     "soft_bounce"},
    {PostfixVerdict::kNotPossible,
     "XCLIENT is not supported: behind a proxy, use `proxy_from` (PROXY protocol)",
     "smtpd_authorized_xclient_hosts"},
    {PostfixVerdict::kNotPossible,
     "rate limits exist only for users and `clients`, not for untrusted clients",
     "smtpd_client_auth_rate_limit smtpd_client_connection_rate_limit "
     "smtpd_client_message_rate_limit smtpd_client_new_tls_session_rate_limit "
     "smtpd_client_recipient_rate_limit"},
    {PostfixVerdict::kNotPossible,
     "add denied clients to `inbound_checks`, and permitted ones to `blocklist_exceptions`",
     "postscreen_access_list"},
    {PostfixVerdict::kNotPossible,
     "DNS cannot be disabled; /etc/hosts is used only for hosts that a route names",
     "disable_dns_lookups smtp_dns_support_level"},
    {PostfixVerdict::kNoMeaning, "hosts that a route names are looked up in /etc/hosts first",
     "smtp_host_lookup"},
    {PostfixVerdict::kNotPossible, "sender-dependent routing needs routes with `sender`",
     "sender_based_routing"},
    {PostfixVerdict::kNotPossible, "bounce templates are not supported", "bounce_template_file"},
    {PostfixVerdict::kNotPossible, "REQUIRETLS is not offered", "requiretls_enable"},
    {PostfixVerdict::kNotPossible, "TLS reports (TLSRPT) are not sent", "smtp_tlsrpt_enable"},
    {PostfixVerdict::kNotPossible, "QMQP is not supported", "qmqpd_authorized_clients"},
    {PostfixVerdict::kNotPossible, "user%domain is not rewritten", "allow_percent_hack"},
    {PostfixVerdict::kNotPossible, "SRV records are not looked up", "use_srv_lookup"},
    {PostfixVerdict::kNotPossible, "this table is not imported: set `tls` in the routes",
     "smtp_tls_per_site"},
    {PostfixVerdict::kNotPossible, "sender addresses are not checked against recipient lists",
     "smtpd_reject_unlisted_sender"},
    {PostfixVerdict::kNotPossible,
     "messages and commands are not checked this strictly, so more mail is accepted: use a "
     "milter",
     "strict_7bit_headers strict_8bitmime strict_8bitmime_body strict_mime_encoding_domain "
     "strict_rfc821_envelopes strict_smtputf8"},
    {PostfixVerdict::kNotPossible,
     "the extensions and commands of SMTP cannot be turned off or changed",
     "disable_mime_output_conversion force_mime_input_conversion "
     "smtp_discard_ehlo_keyword_address_maps smtp_discard_ehlo_keywords smtp_never_send_ehlo "
     "smtpd_command_filter smtpd_discard_ehlo_keyword_address_maps smtpd_discard_ehlo_keywords "
     "smtpd_noop_commands smtpd_sasl_exceptions_networks"},
    {PostfixVerdict::kNotPossible, "each client's name is looked up, and written into Received",
     "smtpd_peername_lookup", "yes"},
    {PostfixVerdict::kNotPossible, "XFORWARD is not supported",
     "lmtp_send_xforward_command smtp_send_xforward_command smtpd_authorized_xforward_hosts"},
    {PostfixVerdict::kNotPossible,
     "DNS answers are used as they are, and mail waits while an MX lookup fails",
     "ignore_mx_lookup_error smtp_defer_if_no_mx_address_found smtp_dns_reply_filter "
     "smtpd_dns_reply_filter"},
    {PostfixVerdict::kNotPossible, "such addresses are refused from untrusted clients",
     "allow_untrusted_routing resolve_null_domain resolve_numeric_domain"},
    {PostfixVerdict::kNotPossible,
     "missing header fields are added only to the mail of your own clients",
     "always_add_missing_headers"},
    {PostfixVerdict::kNotPossible, "replies have no footer, and their texts cannot be replaced",
     "postscreen_reject_footer postscreen_reject_footer_maps smtpd_reject_filter_maps "
     "smtpd_reject_footer smtpd_reject_footer_maps"},
    {PostfixVerdict::kNotPossible, "senders are not told when delayed mail has been delivered",
     "confirm_delay_cleared"},
    {PostfixVerdict::kNotPossible,
     "not imported for LMTP: use `rules`, or `fallback` and `ehlo_name` in the route",
     "lmtp_body_checks lmtp_fallback_relay lmtp_generic_maps lmtp_header_checks lmtp_lhlo_name "
     "lmtp_mime_header_checks lmtp_nested_header_checks lmtp_reply_filter"},
    {PostfixVerdict::kNotPossible, "postscreen's protocol tests are not made",
     "postscreen_bare_newline_enable postscreen_non_smtp_command_enable "
     "postscreen_pipelining_enable"},
    {PostfixVerdict::kNotPossible, "postscreen's protocol tests are not made",
     "postscreen_greet_action", "ignore"},
    {PostfixVerdict::kNotPossible, "verification probes take the same route as mail",
     "address_verify_default_transport address_verify_local_transport "
     "address_verify_relay_transport address_verify_relayhost "
     "address_verify_sender_dependent_default_transport_maps "
     "address_verify_sender_dependent_relayhost_maps address_verify_transport_maps "
     "address_verify_virtual_transport"},
    {PostfixVerdict::kNotPossible, "what Postfix refused with this code is deferred",
     "access_map_defer_code defer_code", "4"},
    {PostfixVerdict::kNotPossible, "a client on a DNS blocklist is refused, and not deferred",
     "maps_rbl_reject_code", "5"},
    {PostfixVerdict::kNotPossible, "a check that cannot be decided defers the mail",
     "reject_tempfail_action unknown_address_tempfail_action "
     "unknown_helo_hostname_tempfail_action",
     "defer"},
    {PostfixVerdict::kNotPossible,
     "while the primary is down, unverified recipients are accepted up to the profile's "
     "unverified_per_hour_max, and then deferred",
     "unverified_recipient_defer_code", "4"},
    {PostfixVerdict::kNotPossible,
     "any client may send ETRN for a relay or hosted domain, with an effect at most once a "
     "minute",
     "fast_flush_domains", "$relay_domains"},
    {PostfixVerdict::kNotPossible,
     "any client may send ETRN for a relay or hosted domain, with an effect at most once a "
     "minute",
     "smtpd_etrn_restrictions"},
    {PostfixVerdict::kNotPossible,
     "the address families take turns: set `ip_families` in `attempts` to use only one",
     "smtp_address_preference", "any"},
    {PostfixVerdict::kNotPossible,
     "not imported: set `addresses_per_attempt_max` in the policy's `outbound`",
     "smtp_mx_address_limit", "5"},
    {PostfixVerdict::kNotPossible,
     "one timeout covers all commands: set `command_timeout` in `attempts`", "smtp_mail_timeout",
     "300 5m"},
    {PostfixVerdict::kNotPossible, "a client must send HELO or EHLO", "smtpd_helo_required", "yes"},
    {PostfixVerdict::kNotPossible, "after a 5xx greeting, the next host is always tried",
     "smtp_skip_5xx_greeting", "yes"},
    {PostfixVerdict::kNotPossible, "EHLO is always tried first", "smtp_always_send_ehlo", "yes"},
    {PostfixVerdict::kNotPossible,
     "the node file has one value for all listeners and routes, that of main.cf",
     "hopcount_limit smtp_connect_timeout smtp_connection_cache_time_limit "
     "smtp_data_done_timeout smtp_data_init_timeout smtp_data_xfer_timeout smtp_helo_timeout "
     "smtp_rcpt_timeout smtp_starttls_timeout smtpd_hard_error_limit smtpd_starttls_timeout "
     "smtpd_timeout"},
    {PostfixVerdict::kNoMeaning, "there is no local delivery",
     "alias_database allow_mail_to_commands allow_mail_to_files allow_min_user biff "
     "command_execution_directory command_expansion_filter command_time_limit default_privs "
     "deliver_lock_attempts deliver_lock_delay execution_directory_expansion_filter "
     "expand_owner_alias fallback_transport fallback_transport_maps forward_expansion_filter "
     "forward_path frozen_delivered_to home_mailbox local_command_shell "
     "local_delivery_status_filter local_login_sender_maps luser_relay mail_spool_directory "
     "mailbox_command mailbox_command_maps mailbox_delivery_lock mailbox_size_limit "
     "mailbox_transport mailbox_transport_maps newaliases_path owner_request_special "
     "pipe_delivery_status_filter prepend_delivered_header require_home_directory "
     "reset_owner_alias stale_lock_time strict_mailbox_ownership sun_mailtool_compatibility "
     "virtual_delivery_status_filter virtual_gid_maps virtual_mailbox_base "
     "virtual_mailbox_limit virtual_mailbox_lock virtual_minimum_uid virtual_uid_maps"},
    {PostfixVerdict::kNoMeaning, "rules have no such option",
     "domain_to_ascii empty_address_default_transport_maps_lookup_key "
     "empty_address_local_login_sender_maps_lookup_key empty_address_recipient "
     "empty_address_relayhost_maps_lookup_key enable_original_recipient "
     "header_address_token_limit relocated_prefix_enable resolve_dequoted_address swap_bangpath "
     "virtual_alias_address_length_limit virtual_alias_expansion_limit "
     "virtual_alias_recursion_limit"},
    {PostfixVerdict::kNoMeaning, "LMTP routes use the SMTP client's settings",
     "lmtp_address_preference lmtp_address_verify_target lmtp_assume_final "
     "lmtp_balance_inet_protocols lmtp_bind_address lmtp_bind_address6 lmtp_bind_address_enforce "
     "lmtp_cache_connection lmtp_cname_overrides_servername lmtp_connect_timeout "
     "lmtp_connection_cache_destinations lmtp_connection_cache_on_demand "
     "lmtp_connection_cache_time_limit lmtp_connection_reuse_count_limit "
     "lmtp_connection_reuse_time_limit lmtp_data_done_timeout lmtp_data_init_timeout "
     "lmtp_data_xfer_timeout lmtp_defer_if_no_mx_address_found lmtp_delivery_status_filter "
     "lmtp_discard_lhlo_keyword_address_maps lmtp_discard_lhlo_keywords lmtp_dns_reply_filter "
     "lmtp_dns_resolver_options lmtp_dns_support_level lmtp_enforce_tls lmtp_host_lookup "
     "lmtp_lhlo_timeout lmtp_line_length_limit lmtp_log_tls_feature_status lmtp_mail_timeout "
     "lmtp_min_data_rate lmtp_mx_address_limit lmtp_mx_session_limit lmtp_per_record_deadline "
     "lmtp_per_request_deadline lmtp_pix_workaround_delay_time lmtp_pix_workaround_maps "
     "lmtp_pix_workaround_threshold_time lmtp_pix_workarounds lmtp_quit_timeout "
     "lmtp_quote_rfc821_envelope lmtp_randomize_addresses lmtp_rcpt_timeout "
     "lmtp_requiretls_policy lmtp_rset_timeout lmtp_sasl_auth_cache_name "
     "lmtp_sasl_auth_cache_time lmtp_sasl_auth_enable lmtp_sasl_auth_soft_bounce "
     "lmtp_sasl_mechanism_filter lmtp_sasl_password_maps lmtp_sasl_password_result_delimiter "
     "lmtp_sasl_path lmtp_sasl_security_options lmtp_sasl_tls_security_options "
     "lmtp_sasl_tls_verified_security_options lmtp_sasl_type lmtp_send_dummy_mail_auth "
     "lmtp_sender_dependent_authentication lmtp_skip_5xx_greeting lmtp_skip_quit_response "
     "lmtp_starttls_timeout lmtp_tcp_port lmtp_tls_CAfile lmtp_tls_CApath "
     "lmtp_tls_block_early_mail_reply lmtp_tls_cert_file lmtp_tls_chain_files lmtp_tls_ciphers "
     "lmtp_tls_connection_reuse lmtp_tls_dcert_file lmtp_tls_dkey_file lmtp_tls_eccert_file "
     "lmtp_tls_eckey_file lmtp_tls_enable_rpk lmtp_tls_enforce_peername "
     "lmtp_tls_enforce_sts_mx_patterns lmtp_tls_exclude_ciphers lmtp_tls_fingerprint_cert_match "
     "lmtp_tls_fingerprint_digest lmtp_tls_force_insecure_host_tlsa_lookup lmtp_tls_key_file "
     "lmtp_tls_loglevel lmtp_tls_loglevel_maps lmtp_tls_mandatory_ciphers "
     "lmtp_tls_mandatory_exclude_ciphers lmtp_tls_mandatory_protocols "
     "lmtp_tls_note_starttls_offer lmtp_tls_per_site lmtp_tls_policy_maps lmtp_tls_protocols "
     "lmtp_tls_scert_verifydepth lmtp_tls_secure_cert_match lmtp_tls_security_level "
     "lmtp_tls_servername lmtp_tls_session_cache_database lmtp_tls_session_cache_timeout "
     "lmtp_tls_trace_size_limit lmtp_tls_trust_anchor_file lmtp_tls_verify_cert_match "
     "lmtp_tls_wrappermode lmtp_use_tls lmtp_xforward_timeout"},
    {PostfixVerdict::kNoMeaning, "applies only to postscreen",
     "dnsblog_reply_delay dnsblog_service_name postscreen_allowlist_interfaces "
     "postscreen_bare_newline_action postscreen_bare_newline_ttl postscreen_blacklist_action "
     "postscreen_cache_cleanup_interval postscreen_cache_map postscreen_cache_retention_time "
     "postscreen_client_connection_count_limit postscreen_command_count_limit "
     "postscreen_command_filter postscreen_command_time_limit postscreen_denylist_action "
     "postscreen_disable_vrfy_command postscreen_discard_ehlo_keyword_address_maps "
     "postscreen_discard_ehlo_keywords postscreen_dnsbl_action "
     "postscreen_dnsbl_allowlist_threshold postscreen_dnsbl_max_ttl postscreen_dnsbl_min_ttl "
     "postscreen_dnsbl_reply_map postscreen_dnsbl_threshold postscreen_dnsbl_timeout "
     "postscreen_dnsbl_ttl postscreen_dnsbl_whitelist_threshold postscreen_enforce_tls "
     "postscreen_expansion_filter postscreen_forbidden_commands postscreen_greet_banner "
     "postscreen_greet_ttl postscreen_greet_wait postscreen_helo_required "
     "postscreen_non_smtp_command_action postscreen_non_smtp_command_ttl "
     "postscreen_pipelining_action postscreen_pipelining_ttl postscreen_post_queue_limit "
     "postscreen_pre_queue_limit postscreen_starttls_timeout postscreen_tls_CAfile "
     "postscreen_tls_CApath postscreen_tls_always_issue_session_ids postscreen_tls_ask_ccert "
     "postscreen_tls_ccert_verifydepth postscreen_tls_cert_file postscreen_tls_chain_files "
     "postscreen_tls_ciphers postscreen_tls_dcert_file postscreen_tls_dh1024_param_file "
     "postscreen_tls_dh512_param_file postscreen_tls_dkey_file postscreen_tls_eccert_file "
     "postscreen_tls_eckey_file postscreen_tls_eecdh_grade postscreen_tls_enable_rpk "
     "postscreen_tls_exclude_ciphers postscreen_tls_fingerprint_digest postscreen_tls_key_file "
     "postscreen_tls_loglevel postscreen_tls_loglevel_maps postscreen_tls_mandatory_ciphers "
     "postscreen_tls_mandatory_exclude_ciphers postscreen_tls_mandatory_protocols "
     "postscreen_tls_protocols postscreen_tls_req_ccert postscreen_tls_security_level "
     "postscreen_tls_trace_size_limit postscreen_upstream_proxy_timeout postscreen_use_tls "
     "postscreen_watchdog_timeout postscreen_whitelist_interfaces"},
    {PostfixVerdict::kNoMeaning, "applies only to content filters and milters",
     "default_filter_nexthop internal_mail_filter_classes milter_command_timeout "
     "milter_connect_macros milter_connect_timeout milter_content_timeout milter_data_macros "
     "milter_default_action milter_end_of_data_macros milter_end_of_header_macros "
     "milter_helo_macros milter_macro_daemon_name milter_macro_defaults milter_macro_v "
     "milter_mail_macros milter_protocol milter_rcpt_macros milter_unknown_command_macros "
     "receive_override_options smtpd_proxy_ehlo smtpd_proxy_options smtpd_proxy_timeout"},
    {PostfixVerdict::kNoMeaning, "applies only to Postfix's own address checks",
     "address_verify_cache_cleanup_interval address_verify_map address_verify_negative_cache "
     "address_verify_negative_expire_time address_verify_negative_refresh_time "
     "address_verify_pending_request_limit address_verify_poll_count address_verify_poll_delay "
     "address_verify_positive_expire_time address_verify_positive_refresh_time "
     "address_verify_sender address_verify_sender_ttl address_verify_service_name "
     "default_rbl_reply permit_mx_backup_networks rbl_reply_maps smtpd_log_access_permit_actions "
     "smtpd_null_access_lookup_key smtpd_policy_service_default_action "
     "smtpd_policy_service_max_idle smtpd_policy_service_max_ttl "
     "smtpd_policy_service_policy_context smtpd_policy_service_request_limit "
     "smtpd_policy_service_retry_delay smtpd_policy_service_timeout "
     "smtpd_policy_service_try_limit unverified_recipient_reject_code "
     "unverified_recipient_reject_reason unverified_recipient_tempfail_action "
     "unverified_sender_defer_code unverified_sender_reject_code unverified_sender_reject_reason "
     "unverified_sender_tempfail_action"},
    {PostfixVerdict::kNoMeaning, "no imported check replies with this code",
     "access_map_reject_code invalid_hostname_reject_code multi_recipient_bounce_reject_code "
     "non_fqdn_reject_code plaintext_reject_code reject_code relay_domains_reject_code "
     "unknown_address_reject_code unknown_client_reject_code unknown_hostname_reject_code "
     "unknown_local_recipient_reject_code unknown_relay_recipient_reject_code "
     "unknown_virtual_alias_reject_code unknown_virtual_mailbox_reject_code"},
    {PostfixVerdict::kNoMeaning, "reply texts are not configurable",
     "show_user_unknown_table_name smtpd_banner smtpd_expansion_filter "
     "smtpd_forbid_bare_newline_reject_code"},
    {PostfixVerdict::kNoMeaning, "applies only to Postfix's own programs and files",
     "alternate_config_directories anvil_rate_time_unit anvil_status_update_time "
     "application_event_drain_time authorized_flush_users authorized_mailq_users "
     "authorized_submit_users backwards_bounce_logfile_compatibility "
     "berkeley_db_create_buffer_size berkeley_db_read_buffer_size bounce_service_name "
     "cleanup_service_name command_directory connection_cache_protocol_timeout "
     "connection_cache_service_name connection_cache_status_update_time "
     "connection_cache_ttl_limit cyrus_sasl_config_path daemon_directory "
     "daemon_table_open_error_is_fatal daemon_timeout data_directory debug_peer_level "
     "debug_peer_list debugger_command default_cache_db_type default_database_type "
     "default_process_limit defer_service_name delay_logging_resolution_limit "
     "destination_concurrency_feedback_debug dont_remove enable_long_queue_ids "
     "error_service_name export_environment extract_recipient_limit fault_injection_code "
     "flush_service_name fork_attempts fork_delay full_name_encoding_charset hash_queue_depth "
     "hash_queue_names helpful_warnings html_directory import_environment in_flow_delay "
     "info_log_address_format ipc_idle ipc_timeout ipc_ttl known_tcp_ports lmdb_map_size "
     "mail_name mail_owner mail_release_date mail_version maillog_file maillog_file_compressor "
     "maillog_file_permissions maillog_file_prefixes maillog_file_rotate_suffix mailq_path "
     "manpage_directory master_service_disable max_idle max_use meta_directory "
     "multi_instance_directories multi_instance_enable multi_instance_group "
     "multi_instance_name multi_instance_wrapper non_bdb_custom_mapping "
     "non_bdb_migration_allow_root_prefixes non_bdb_migration_allow_user_prefixes "
     "non_bdb_migration_level non_bdb_migration_log_redirect non_bdb_migration_service_name "
     "openssl_path pickup_service_name postlog_service_name postlogd_watchdog_timeout "
     "postmulti_control_commands postmulti_start_commands postmulti_stop_commands process_id "
     "process_id_directory process_name proxy_read_maps proxy_write_maps proxymap_service_name "
     "proxywrite_service_name qmgr_clog_warn_time qmgr_daemon_timeout qmgr_fudge_factor "
     "qmgr_ipc_timeout qmgr_message_active_limit qmgr_message_recipient_limit "
     "qmgr_message_recipient_minimum queue_directory queue_file_attribute_count_limit "
     "queue_minfree queue_service_name readme_directory respectful_logging "
     "rewrite_service_name sample_directory sendmail_fix_line_endings sendmail_path "
     "service_name service_throttle_time setgid_group shlib_directory showq_service_name "
     "smtp_sasl_path smtpd_history_flush_threshold smtpd_sasl_path smtpd_service_name "
     "socketmap_max_query_size socketmap_max_reply_size stress syslog_facility syslog_name "
     "tcp_windowsize tls_daemon_random_bytes tls_random_bytes tls_random_exchange_name "
     "tls_random_prng_update_period tls_random_reseed_period tls_random_source "
     "tlsmgr_service_name tlsproxy_client_CAfile tlsproxy_client_CApath "
     "tlsproxy_client_cert_file tlsproxy_client_chain_files tlsproxy_client_dcert_file "
     "tlsproxy_client_dkey_file tlsproxy_client_eccert_file tlsproxy_client_eckey_file "
     "tlsproxy_client_enforce_tls tlsproxy_client_fingerprint_digest tlsproxy_client_key_file "
     "tlsproxy_client_level tlsproxy_client_loglevel tlsproxy_client_loglevel_parameter "
     "tlsproxy_client_per_site tlsproxy_client_policy tlsproxy_client_policy_maps "
     "tlsproxy_client_scert_verifydepth tlsproxy_client_security_level tlsproxy_client_use_tls "
     "tlsproxy_enforce_tls tlsproxy_service_name tlsproxy_tls_CAfile tlsproxy_tls_CApath "
     "tlsproxy_tls_always_issue_session_ids tlsproxy_tls_ask_ccert "
     "tlsproxy_tls_ccert_verifydepth tlsproxy_tls_cert_file tlsproxy_tls_chain_files "
     "tlsproxy_tls_ciphers tlsproxy_tls_dcert_file tlsproxy_tls_dh1024_param_file "
     "tlsproxy_tls_dh512_param_file tlsproxy_tls_dkey_file tlsproxy_tls_eccert_file "
     "tlsproxy_tls_eckey_file tlsproxy_tls_eecdh_grade tlsproxy_tls_enable_rpk "
     "tlsproxy_tls_exclude_ciphers tlsproxy_tls_fingerprint_digest tlsproxy_tls_key_file "
     "tlsproxy_tls_loglevel tlsproxy_tls_mandatory_ciphers "
     "tlsproxy_tls_mandatory_exclude_ciphers tlsproxy_tls_mandatory_protocols "
     "tlsproxy_tls_protocols tlsproxy_tls_req_ccert tlsproxy_tls_security_level "
     "tlsproxy_tls_session_cache_timeout tlsproxy_use_tls tlsproxy_watchdog_timeout "
     "trace_service_name trigger_timeout"},
    {PostfixVerdict::kNoMeaning,
     "not configurable: Holdfast follows the standards or decides automatically",
     "allow_srv_lookup_fallback body_checks_size_limit cleanup_replace_stray_cr_lf "
     "detect_8bit_encoding_header disable_mime_input_processing disable_vrfy_command "
     "dns_ncache_ttl_fix_enable dnssec_probe double_bounce_sender duplicate_filter_limit "
     "enable_errors_to enable_idna2003_compatibility enable_threaded_bounces header_from_format "
     "header_size_limit ignore_srv_lookup_error initial_destination_concurrency "
     "line_length_limit mime_boundary_length_limit mime_nesting_limit "
     "non_empty_end_of_header_action queue_run_delay smtp_address_verify_target "
     "smtp_balance_inet_protocols smtp_bind_address_enforce smtp_cname_overrides_servername "
     "smtp_dns_resolver_options smtp_line_length_limit smtp_min_data_rate smtp_mx_session_limit "
     "smtp_per_record_deadline smtp_per_request_deadline smtp_pix_workaround_delay_time "
     "smtp_pix_workaround_maps smtp_pix_workaround_threshold_time smtp_pix_workarounds "
     "smtp_quit_timeout smtp_quote_rfc821_envelope smtp_randomize_addresses smtp_rset_timeout "
     "smtp_send_dummy_mail_auth smtp_skip_4xx_greeting smtp_skip_quit_response "
     "smtp_tls_block_early_mail_reply smtp_tls_force_insecure_host_tlsa_lookup "
     "smtp_xforward_timeout smtpd_client_connection_limit_exceptions "
     "smtpd_client_event_limit_exceptions smtpd_client_ipv4_prefix_length "
     "smtpd_client_ipv6_prefix_length smtpd_delay_open_until_valid_rcpt smtpd_delay_reject "
     "smtpd_error_sleep_time smtpd_forbid_bare_newline_exclusions smtpd_forbid_unauth_pipelining "
     "smtpd_forbidden_commands smtpd_junk_command_limit smtpd_min_data_rate "
     "smtpd_per_record_deadline smtpd_per_request_deadline "
     "smtpd_recipient_overshoot_limit smtpd_relay_before_recipient_restrictions "
     "smtpd_soft_error_limit smtpd_upstream_proxy_timeout smtputf8_autodetect_classes "
     "smtputf8_enable transport_retry_time undisclosed_recipients_header"},
    {PostfixVerdict::kNoMeaning, "ETRN needs no log of destinations",
     "fast_flush_purge_time fast_flush_refresh_time"},
    {PostfixVerdict::kNoMeaning, "applies only to QMQP",
     "qmqpd_client_port_logging qmqpd_error_delay qmqpd_timeout"},
    {PostfixVerdict::kNoMeaning,
     "VERP is available only with `sendmail -XV`, and is not configurable",
     "authorized_verp_clients default_verp_delimiters disable_verp_bounces "
     "smtpd_authorized_verp_clients verp_delimiter_filter"},
    {PostfixVerdict::kNoMeaning,
     "TLS ciphers and versions are the system's defaults, TLS 1.2 or later",
     "smtp_tls_cipherlist smtp_tls_ciphers smtp_tls_exclude_ciphers smtp_tls_mandatory_ciphers "
     "smtp_tls_mandatory_exclude_ciphers smtp_tls_mandatory_protocols smtp_tls_protocols "
     "smtpd_tls_cipherlist smtpd_tls_ciphers smtpd_tls_dh1024_param_file "
     "smtpd_tls_dh512_param_file smtpd_tls_eecdh_grade smtpd_tls_exclude_ciphers "
     "smtpd_tls_mandatory_ciphers smtpd_tls_mandatory_exclude_ciphers "
     "smtpd_tls_mandatory_protocols smtpd_tls_protocols tls_config_file tls_config_name "
     "tls_disable_workarounds tls_eecdh_auto_curves tls_eecdh_strong_curve "
     "tls_eecdh_ultra_curve tls_export_cipherlist tls_fast_shutdown_enable "
     "tls_ffdhe_auto_groups tls_high_cipherlist tls_low_cipherlist tls_medium_cipherlist "
     "tls_null_cipherlist tls_preempt_cipherlist tls_session_ticket_cipher tls_ssl_options"},
    {PostfixVerdict::kNoMeaning, "TLS details are always logged",
     "smtp_log_tls_feature_status smtp_tls_loglevel smtp_tls_loglevel_maps "
     "smtp_tls_note_starttls_offer smtp_tls_trace_size_limit smtpd_client_port_logging "
     "smtpd_hide_client_session smtpd_sasl_authenticated_header smtpd_tls_loglevel "
     "smtpd_tls_loglevel_maps smtpd_tls_received_header smtpd_tls_trace_size_limit "
     "tls_trace_rate_limit"},
    {PostfixVerdict::kNoMeaning, "TLS session and connection caching are not configurable",
     "smtp_connection_cache_destinations smtp_connection_cache_on_demand "
     "smtp_connection_reuse_time_limit smtp_tls_connection_reuse smtp_tls_session_cache_database "
     "smtp_tls_session_cache_timeout smtpd_tls_always_issue_session_ids "
     "smtpd_tls_session_cache_database smtpd_tls_session_cache_timeout"},
    {PostfixVerdict::kNoMeaning,
     "certificates are verified against the system's certificate authorities",
     "smtp_tls_CAfile smtp_tls_CApath smtp_tls_dane_insecure_mx_policy smtp_tls_enable_rpk "
     "smtp_tls_enforce_peername smtp_tls_enforce_sts_mx_patterns "
     "smtp_tls_fingerprint_cert_match smtp_tls_fingerprint_digest smtp_tls_scert_verifydepth "
     "smtp_tls_secure_cert_match smtp_tls_servername smtp_tls_trust_anchor_file "
     "smtp_tls_verify_cert_match smtpd_tls_CAfile smtpd_tls_CApath smtpd_tls_ccert_verifydepth "
     "smtpd_tls_enable_rpk smtpd_tls_fingerprint_digest tls_append_default_CA "
     "tls_dane_digest_agility tls_dane_digests tls_dane_trust_anchor_digest_enable "
     "tls_legacy_public_key_fingerprints tls_trust_server_ccerts "
     "tls_wildcard_matches_multiple_labels"},
    {PostfixVerdict::kNoMeaning, "applies only to REQUIRETLS and TLS reports",
     "requiretls_esmtp_header requiretls_redact_dsn smtp_requiretls_policy "
     "smtp_tlsrpt_skip_reused_handshakes smtp_tlsrpt_socket_name tls_required_enable"},
    {PostfixVerdict::kNoMeaning,
     "SMTP AUTH requires TLS by default, and the mechanism is negotiated",
     "broken_sasl_auth_clients send_cyrus_sasl_authzid smtp_sasl_auth_cache_name "
     "smtp_sasl_auth_cache_time smtp_sasl_auth_soft_bounce smtp_sasl_security_options "
     "smtp_sasl_tls_security_options smtp_sasl_tls_verified_security_options smtp_sasl_type "
     "smtpd_sasl_application_name smtpd_sasl_local_domain smtpd_sasl_mechanism_filter "
     "smtpd_sasl_response_limit smtpd_sasl_security_options smtpd_sasl_service "
     "smtpd_sasl_tls_security_options smtpd_sasl_type smtpd_tls_auth_only"},
    {PostfixVerdict::kNoMeaning, "a node has only one certificate",
     "smtp_tls_dkey_file smtp_tls_eckey_file smtp_tls_key_file smtpd_tls_dcert_file "
     "smtpd_tls_dkey_file"},
    {PostfixVerdict::kNoMeaning,
     "these notifications are not sent: use `holdfast status` and the alerts",
     "bounce_notice_recipient delay_notice_recipient error_notice_recipient"},
};

using Meanings = std::map<std::string_view, PostfixMeaning>;

Meanings MakeMeanings() {
  Meanings meanings;
  for (const Group& group : kGroups) {
    std::string_view rest = group.names;
    while (!rest.empty()) {
      const std::string_view name = rest.substr(0, rest.find(' '));
      meanings[name] = {group.verdict, group.reason, group.harmless};
      rest.remove_prefix(std::min(rest.size(), name.size() + 1));
    }
  }
  return meanings;
}

const Meanings& AllMeanings() {
  static const Meanings meanings = MakeMeanings();
  return meanings;
}

}  // namespace

std::optional<PostfixMeaning> MeaningOfPostfixName(std::string_view name) {
  const auto found = AllMeanings().find(name);
  if (found == AllMeanings().end()) return std::nullopt;
  return found->second;
}

std::vector<std::string> KnownPostfixNames() {
  std::vector<std::string> names;
  for (const auto& [name, unused] : AllMeanings()) names.emplace_back(name);
  return names;
}

bool IsPostfixOff(std::string_view value) {
  constexpr std::array<std::string_view, 9> kOff = {
      "", "no", "0", "0s", "none", "dns", "enabled", "dnssec", "permit_mynetworks"};
  return std::find(kOff.begin(), kOff.end(), value) != kOff.end();
}

std::string_view TransportOfPostfixName(std::string_view name) {
  constexpr std::array<std::string_view, 17> kEnds = {
      "_delivery_slot_cost",
      "_delivery_slot_discount",
      "_delivery_slot_loan",
      "_destination_concurrency_failed_cohort_limit",
      "_destination_concurrency_limit",
      "_destination_concurrency_negative_feedback",
      "_destination_concurrency_positive_feedback",
      "_destination_rate_delay",
      "_destination_recipient_limit",
      "_extra_recipient_limit",
      "_initial_destination_concurrency",
      "_minimum_delivery_slots",
      "_recipient_limit",
      "_recipient_refill_delay",
      "_recipient_refill_limit",
      "_time_limit",
      "_transport_rate_delay"};
  for (const std::string_view end : kEnds) {
    if (name.size() > end.size() && name.ends_with(end)) {
      return name.substr(0, name.size() - end.size());
    }
  }
  return {};
}

}  // namespace holdfast::cli
