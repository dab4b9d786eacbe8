"""Edits that each disable one defense of docs/concepts/threat-model.md, with the tests that must then fail.

`test_mutants.py` fails when the source no longer contains a mutant's `original` text; update the mutant then. Tests
that run both with and without their defense need no mutant.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class DefenseMutant:
    """Replaces `original`, which occurs exactly once in the file at `path`."""

    path: str
    original: str
    replacement: str
    tests: tuple[str, ...]
    """Test IDs relative to tests/, as cited in the threat model."""


def _in_file(path: str, *rows: tuple[str, ...]) -> list[DefenseMutant]:
    """Build mutants from rows of the original text, the replacement and one or more test IDs."""
    return [DefenseMutant(path, original, replacement, tuple(tests)) for original, replacement, *tests in rows]


DEFENSE_MUTANTS: tuple[DefenseMutant, ...] = (
    *_in_file(
        "coopnode/node/runtime/actors.py",
        (
            "*request.list_permissions(), ",
            "",
            "shop/site/test_access_control.py::test_fulfillment_changes_quantities_but_no_price",
        ),
        (
            "fresh=is_sensitive",
            "fresh=False",
            "shop/users/test_admin.py::test_stolen_session_cannot_change_credentials_or_bank_details",
        ),
    ),
    *_in_file(
        "coopnode/node/state/destinations.py",
        (
            "    review = _load_review(tx) if key.value else None\n",
            "    review = None\n",
            "faults/quiet/test_former_employee.py::test_buyer_reaches_only_what_the_owner_confirms",
        ),
        (
            "_Review(env.random_bytes(_SALT_BYTES)) if is_needed",
            "_load_review(tx) or _Review(env.random_bytes(_SALT_BYTES)) if is_needed",
            "faults/quiet/test_former_employee.py::test_thief_can_neither_confirm_in_advance_nor_redirect_the_database",
        ),
        (
            "    hooks.end_sessions.run(tx)\n",
            "",
            "faults/quiet/test_former_employee.py::test_hosted_owner_recovers_in_the_browser_and_the_thief_stays_out",
        ),
        (
            "    return tx.meta.get(_RECOVERY_KEY)\n",
            "    return None\n",
            "faults/quiet/test_former_employee.py::test_request_that_a_recovery_overtakes_returns_no_secret",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/liveness/report.py",
        (
            "None if calls is None or calls.start_ms is None else max(",
            "None if calls is None else max(",
            "node/runtime/test_liveness.py::test_waiting_for_members_is_no_stall",
        ),
        (
            "reverse=True)[max_faulty(len(state.tellers))]",
            "reverse=True)[0]",
            "node/runtime/test_liveness.py::test_connected_tellers_that_do_not_vote_are_named",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/documents.py",
        (
            "decode_record(LISTING, key, value)",
            "msgspec.msgpack.decode(value)",
            "shop/products/test_hostile_catalogs.py::test_invalid_listings_take_no_place_and_are_not_counted",
            "faults/hostile/test_dishonest_member.py::test_node_outlives_signed_mutations",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/seller_share.py",
        (
            "max(page_size // 5, min(page_size // 2, 4), 1)",
            "page_size",
            "node/catalog/search/test_seller_share.py::test_rival_is_on_the_first_page_and_every_result_appears_once",
        ),
    ),
    *_in_file(
        "coopnode/node/state/isolation.py",
        (
            "if is_storage_failure(error):",
            "if True:",
            "node/state/test_isolation.py::test_failing_gossip_item_is_undone_alone",
            "node/state/test_isolation.py::test_final_block_is_kept_through_a_restart_and_retried",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/visibility.py",
        (
            "for target in self.targets if not target.sku",
            "for target in self.targets if False",
            "modules/storefronts/test_moderation.py::test_hiding_empties_a_running_site_and_can_be_undone",
        ),
        (
            "if not fingerprints or listing is None:",
            "if True:",
            "modules/storefronts/test_moderation.py::test_no_public_route_shows_what_is_moderated",
        ),
        (
            "max(context.env.now_ms(), state.time_ms)",
            "state.time_ms",
            "shop/moderation/test_pages.py::test_unconfirmed_hold_lapses_without_a_block",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/proofs.py",
        (
            "            if self._is_local_only or not self._visibility.shows_listing(member_id, sku, None):\n"
            "                return None\n"
            "            remote = remote_catalogs.read_listing(self._tx, member_id, sku)\n"
            "            if remote is None or not self._visibility.shows_encoded(",
            "            remote = remote_catalogs.read_listing(self._tx, member_id, sku)\n"
            "            if remote is None or False and not self._visibility.shows_encoded(",
            "shop/products/test_forwarded_queries.py::test_forwarded_results_omit_what_this_site_hides",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/holds.py",
        (
            "if end_ms <= state.time_ms:",
            "if False:",
            "protocol/governance/test_holds.py::test_stewards_taking_turns_cannot_renew_a_hold",
        ),
    ),
    *_in_file(
        "coopnode/shop/moderation/pages.py",
        (
            "async with quota.acquire(request):",
            "if True:",
            "shop/moderation/test_pages.py::test_reports_are_validated_limited_and_expire",
        ),
    ),
    *_in_file(
        "coopnode/shop/governance/templates/shop/proposal.html",
        (
            '{% if can("governance:read") %}\n        {{ liveness_macros',
            "{% if true %}\n        {{ liveness_macros",
            "shop/governance/test_liveness.py::test_loss_of_two_of_five_is_explained_everywhere",
        ),
    ),
    *_in_file(
        "coopnode/modules/punchout/service.py",
        (
            "AddressPolicy(frozenset({AddressKind.PUBLIC}), strict=False)",
            "AddressPolicy(frozenset(AddressKind), strict=False)",
            "modules/punchout/test_pages.py::test_cart_is_transferred_edited_ordered_and_confirmed",
        ),
        (
            "any(to_prefix(target).startswith(to_prefix(parts)) for parts in registered)",
            "any(registered)",
            "modules/punchout/test_documents.py::test_return_url_must_be_below_a_registered_one",
        ),
        (
            "        if hmac.compare_digest(",
            "        if True or hmac.compare_digest(",
            "modules/punchout/test_pages.py::test_bad_requests_get_a_status_and_a_reason",
        ),
    ),
    *_in_file(
        "coopnode/modules/bank/direct_debits/service.py",
        (
            "    if any(thread.has_gaps or not thread.state.is_released for",
            "    if any(False for",
            "modules/bank/direct_debits/test_operations.py::test_two_treasurers_cannot_debit_the_same_month",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/response_cache.py",
        (
            "request.cookies.keys().isdisjoint((get_session_cookie_name(member_id), get_buyer_cookie_name(member_id)))",
            "True",
            "modules/trade_accounts/test_quick_order.py::test_company_sees_its_prices_everywhere_and_nobody_else_does",
        ),
    ),
    *_in_file(
        "coopnode/modules/trade_accounts/price_lists/handlers.py",
        (
            "    if channel.is_complete(head):",
            "    if True:",
            "modules/trade_accounts/price_lists/test_operations.py::test_list_is_replaced_only_when_all_parts_have_arrived",
        ),
    ),
    *_in_file(
        "coopnode/protocol/messaging/messages.py",
        (
            "    if len(message.recipients) != 1 or all(",
            "    if len(message.recipients) != 1 and all(",
            "modules/storefronts/test_operations.py::test_third_member_cannot_block_a_commission_report",
        ),
    ),
    *_in_file(
        "coopnode/node/state/trading_names.py",
        (
            "            if self.find_holder(name, member_id) is None and (cleaned := clean_name(name)):",
            "            if cleaned := clean_name(name):",
            "node/governance/test_member_names.py::test_imitated_name_is_replaced_and_its_holder_warned",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/product_details.py",
        (
            "if product_matching.is_worded_alike(profile, other)",
            "if other",
            "shop/products/test_product_grouping.py::test_copied_gtin_neither_describes_nor_sells_the_product",
        ),
    ),
    *_in_file(
        "coopnode/node/server/api/json_ld.py",
        (
            "    shared = {name: value for name, value in first.items() if "
            "all(other.get(name) == value for other in others)}",
            "    shared = first",
            "shop/products/test_impersonation.py::test_text_appears_only_as_its_sellers",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/executor.py",
        (
            "        self._currency = search.currency or vocabulary.get_default_currency(context.own_seller)",
            "        self._currency = search.currency or vocabulary.get_default_currency(context.own_seller)\n"
            "        import tantivy\n"
            "        raw = tantivy.Index(engine.SCHEMA).parse_query_lenient(search.text, [documents.TITLE])[0]\n"
            "        self._match_text = lambda _: raw",
            "node/catalog/search/test_index.py::test_tantivy_query_syntax_is_not_interpreted",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/title_terms.py",
        (
            "    if len(set(keys)) == len(keys):",
            "    if keys:",
            "node/catalog/search/test_text_query.py::test_stuffing_gains_no_place",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/index.py",
        (
            "min(max(offset, 0) + max(limit, 0), MAX_RESULT_WINDOW)",
            "max(offset, 0) + max(limit, 0)",
            "node/catalog/search/test_index.py::test_arbitrary_text_returns_valid_result",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/query_parser.py",
        ("[:MAX_QUERY_CHARS]", "", "node/catalog/search/test_index.py::test_only_start_of_long_query_is_used"),
        (
            "_iter_tokens(text), MAX_QUERY_WORDS",
            "_iter_tokens(text), 500",
            "node/catalog/search/test_index.py::test_only_start_of_long_query_is_used",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/stock_bitmap.py",
        (
            "{**self._stock_sets.get(seller_bits, {}), member_id: stock_set}",
            "{member_id: stock_set}",
            "node/catalog/search/test_stock_bitmap.py::test_member_with_similar_id_cannot_clear_other_stock",
        ),
    ),
    *_in_file(
        "coopnode/common/safe_text.py",
        (
            "    return REPLACEMENT if char in _BIDI_CONTROLS or unicodedata.category(char) in "
            "_UNSAFE_CATEGORIES else char",
            "    return char",
            "node/cli/test_output.py::test_unsafe_characters_are_replaced",
        ),
    ),
    *_in_file(
        "coopnode/common/image_processing.py",
        (
            '            if image.width * image.height > MAX_PIXELS.get(image_format or "", 0):',
            "            if False:",
            "common/test_image_processing.py::test_decompression_bomb_is_rejected",
        ),
        (
            "    if data.startswith(_JPEG_START):",
            "    if False:",
            "common/test_image_processing.py::test_jpeg_with_too_many_scans_is_rejected",
        ),
        (
            '        flattened.save(output, "WEBP", quality=_WEBP_QUALITY)',
            '        flattened.save(output, "WEBP", quality=_WEBP_QUALITY, exif=image.info.get("exif", b""))',
            "common/test_image_processing.py::test_metadata_is_stripped_and_orientation_applied",
        ),
        (
            "    except Exception as error:",
            "    except KeyError as error:",
            "common/test_image_processing.py::test_non_image_is_rejected",
        ),
    ),
    *_in_file(
        "coopnode/common/logging.py",
        (
            "    if text.isprintable():",
            "    if True:",
            "common/test_logging.py::test_control_characters_cannot_inject_lines_or_escapes",
        ),
    ),
    *_in_file(
        "coopnode/node/state/ingest/pipeline.py",
        (
            "            catalog_head.check_head_supersedes(head, current)",
            "            pass",
            "node/state/ingest/test_pipeline.py::test_head_is_accepted_once_and_stale_head_returns_newer",
        ),
    ),
    *_in_file(
        "coopnode/node/state/keystore.py",
        (
            "ARGON2_PASSES = 3",
            "ARGON2_PASSES = 1",
            "node/state/test_keystore.py::test_encrypted_file_uses_full_strength_argon2",
        ),
    ),
    *_in_file(
        "coopnode/node/state/publisher.py",
        (
            "            if is_future and",
            "            if False and",
            "node/state/test_publisher.py::test_product_added_with_a_fast_clock_is_published_again",
        ),
        (
            "            catalog_merge.merge_branch(tx, head, branch, ",
            "            catalog_merge.merge_branch(tx, head, {}, ",
            "node/state/test_publisher.py::test_restored_database_recovers_state_from_peers",
        ),
        (
            "        if is_news and self._is_from_running_copy(tx, head):",
            "        if False:",
            "node/state/test_publisher.py::test_duplicate_nodes_halt_until_one_takes_over",
        ),
    ),
    *_in_file(
        "coopnode/node/state/database_rollback_reports.py",
        (
            "meta.set_int(LOSS_CONFIRMED_KEY, now_ms)",
            "pass",
            "node/state/test_database_rollback_reports.py::test_confirmed_reporter_is_trusted_again",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/incoming_entry_limits.py",
        (
            "_get_work_used(mailbox.context, sender) >= MAX_WORK_PER_HOUR",
            "False",
            "modules/goal_rooms/test_handlers.py::test_entries_with_old_parents_are_rate_limited",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/key_announcements.py",
        (
            "if not key_number or not mailbox.can_send:",
            "if True:",
            "modules/goal_rooms/test_key_announcements.py::test_entry_signed_with_rotated_key_is_rejected",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/what_if_tables.py",
        (
            "if self.steps > self._max_steps:",
            "if False:",
            "modules/goal_rooms/test_operations.py::test_excess_formulas_do_not_make_the_room_unreadable",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/files.py",
        (
            " or not content.startswith(_SIGNATURES.get(extension.lower(), ()))",
            "",
            "modules/goal_rooms/test_files.py::test_hostile_files_are_rejected",
        ),
        (
            "if not unanswered_rooms.is_answered(room):",
            "if False:",
            "modules/goal_rooms/test_files.py::test_strangers_attach_files_only_once_a_member_has_answered",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/service.py",
        (
            " or change_count >= MAX_MEMBER_CHANGES",
            "",
            "modules/goal_rooms/test_handlers.py::test_quota_counts_changes_as_well_as_entries",
        ),
    ),
    *_in_file(
        "coopnode/modules/goal_rooms/views.py",
        (
            "steps_left -= used",
            "pass",
            "modules/goal_rooms/test_operations.py::test_excess_formulas_do_not_make_the_room_unreadable",
        ),
    ),
    *_in_file(
        "coopnode/node/governance/operator_alerts.py",
        (
            'proposal.effect["kind"] != "rekey"',
            "True",
            "node/governance/members/test_key_recovery.py::test_owner_is_warned_of_takeover_and_voids_it_by_rotating",
        ),
    ),
    *_in_file(
        "coopnode/modules/feeds/credentials.py",
        (
            "    return encrypt_secret(context.keys, text.encode(), _associated_data(feed), context.env.random_bytes)",
            "    return text.encode()",
            "modules/feeds/test_http_client.py::test_credentials_are_encrypted_and_never_shown",
        ),
    ),
    *_in_file(
        "coopnode/modules/feeds/file_source.py",
        (
            "PurePosixPath(unquote(urlsplit(url).path)).name",
            "unquote(urlsplit(url).path)",
            "modules/feeds/test_http_client.py::test_download_file_name_has_no_path",
        ),
    ),
    *_in_file(
        "coopnode/common/config.py",
        (
            "if not _needs_host(name, value)}",
            "}",
            "modules/hosting/test_restrictions.py::test_imported_settings_count_only_if_the_host_grants_them",
        ),
    ),
    *_in_file(
        "coopnode/modules/feeds/models.py",
        (
            "if is_tenant else",
            "if False else",
            "modules/hosting/test_restrictions.py::test_imported_feeds_reach_neither_files_nor_the_private_network",
        ),
    ),
    *_in_file(
        "coopnode/node/server/request_bodies.py",
        (
            "self.line_count += 1",
            "pass",
            "faults/hostile/test_request_bodies.py::test_requests_over_a_limit_are_refused",
        ),
        (
            "RuntimeWarning, ValueError, ",
            "",
            "faults/hostile/test_anonymous_client.py::test_no_anonymous_request_stops_the_node",
        ),
    ),
    *_in_file(
        "coopnode/common/xml.py",
        ("depth > MAX_DEPTH or ", "", "faults/hostile/test_request_bodies.py::test_files_over_a_limit_are_refused"),
    ),
    *_in_file(
        "coopnode/modules/feeds/http_client.py",
        (
            "frozenset(AddressKind) if allow_private and is_same_origin else redirect_kinds",
            "frozenset(AddressKind)",
            "modules/feeds/test_http_client.py::test_public_url_cannot_redirect_to_private_network",
        ),
    ),
    *_in_file(
        "coopnode/shop/imports/archives.py",
        (
            "member.compress_type not in _STREAMABLE_COMPRESSION",
            "False",
            "shop/imports/test_archives.py::test_non_streamable_compression_is_rejected",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/archives/archive.py",
        (
            "(member.name not in allowed_names and",
            '(member.name != "../keys.json" and member.name not in allowed_names and',
            "modules/hosting/test_archive.py::test_unexpected_archive_member_is_rejected",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/circuits/server.py",
        (
            "if not reservation.calls.try_acquire(",
            "if False and reservation.calls.try_acquire(",
            "node/p2p/circuits/test_relay_server.py::test_bursts_of_calls_stay_within_the_relays_connection_limits",
        ),
        (
            "raise ConnectionAbortedError",
            "pass",
            "node/p2p/circuits/test_relay_server.py::test_daily_budgets_cut_off_only_the_caller_or_member_that_exceeds_them",
        ),
        (
            "status.is_over_quota or self._is_member_over_budget(member_id)",
            "status.is_over_quota",
            "node/p2p/circuits/test_relay_server.py::test_daily_budgets_cut_off_only_the_caller_or_member_that_exceeds_them",
        ),
        (
            "self._context.config.circuit_relay and ",
            "",
            "node/p2p/circuits/test_relay_server.py::test_reservations_follow_the_settings_and_bans",
        ),
        (
            "return self._tokens.pop((member_id, token), None)",
            "return next(iter(self._tokens.values()), None)",
            "node/p2p/circuits/test_relay_server.py::test_replayed_foreign_and_expired_tokens_are_rejected",
        ),
        (
            "if len(self._silent) >= MAX_SILENT_CALLERS:",
            "if False:",
            "node/p2p/circuits/test_relay_server.py::test_silent_callers_are_bounded_and_never_reach_the_member",
        ),
        (
            " or not self._has_capacity(reservation, circuit)",
            "",
            "node/p2p/circuits/test_relay_server.py::test_circuits_are_limited_per_address_per_reservation_and_in_total",
        ),
        (
            "await self._host.write(save_traffic, traffic)",
            "pass",
            "node/p2p/circuits/test_relay_server.py::test_monthly_quota_ends_circuits_and_survives_a_restart",
        ),
        (
            "state().can_sell(member_id)",
            "state().is_member(member_id)",
            "node/p2p/circuits/test_relay_client.py::test_suspended_member_loses_its_reservation",
        ),
    ),
    *_in_file(
        "coopnode/node/state/supervision.py",
        (
            "yield\n    except Exception as error:",
            "yield\n    except ValueError as error:",
            "node/p2p/test_peer_client.py::test_unexpected_error_does_not_end_the_wait_for_admission",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/circuits/client.py",
        (
            "list(filter(self._is_allowed, addresses))",
            "addresses",
            "node/p2p/circuits/test_relay_client.py::test_relay_cannot_put_an_internal_address_into_invitations",
        ),
        (
            " and not self._announcements.try_consume(now_ms, 1)",
            "",
            "node/p2p/circuits/test_relay_client.py::test_unsteady_relay_cannot_use_up_the_statement_quota",
        ),
        (
            " and now_ms - link.reserved_at_ms >= STABLE_RESERVATION_MS",
            "",
            "node/p2p/circuits/test_relay_client.py::test_unsteady_relay_cannot_use_up_the_statement_quota",
        ),
    ),
    *_in_file(
        "coopnode/node/storage/tables/peers.py",
        (
            '"invitation relay" if is_circuit_url(url) else ',
            "",
            "node/p2p/circuits/test_relay_client.py::test_circuit_url_in_an_invitation_has_only_a_members_trust",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/circuits/splice.py",
        (
            "asyncio.timeout(STALL_TIMEOUT_S)",
            "asyncio.timeout(None)",
            "node/p2p/circuits/test_relay_server.py::test_stalled_and_idle_circuits_are_closed",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/connection.py",
        (
            "CIRCUIT_SESSION_TIMEOUT_MS if is_held or self.is_circuit else ",
            "",
            "node/p2p/circuits/test_relay_client.py::test_stalled_and_stopped_relays_are_replaced",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/address_policy.py",
        (
            "        host, _ = parse_strict_url(get_direct_url(url))\n        if",
            "        host, _ = parse_strict_url(url)\n        if",
            "node/p2p/test_dialer.py::test_circuit_urls_grant_no_access_beyond_the_relays_own_url",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/address_policy.py",
        (
            "    if ip in _NAT64:",
            "    if False:",
            "node/p2p/test_address_policy.py::test_address_is_classified_by_its_destination",
            "node/p2p/test_address_policy.py::test_ipv6_embedding_does_not_change_classification",
        ),
        (
            "        if kind not in self.kinds:",
            "        if False:",
            "node/p2p/test_address_policy.py::test_dns_rebinding_is_blocked",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/connection.py",
        (
            '            log.info("%r closed: %s", self, error)',
            "            self.close(RejectionReason.FORGED)",
            "e2e/test_interception.py::test_tampered_frames_blame_nobody",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/dialer.py",
        (
            "return _rank_by_trust(address), backoff",
            "return 0, backoff",
            "node/p2p/test_dialer.py::test_mdns_flood_does_not_delay_known_addresses",
        ),
        (
            " or parse_address_source(stored_address.source) is AddressSource.MDNS",
            "",
            "node/p2p/test_dialer.py::test_mdns_cannot_hide_signed_address",
        ),
        (
            "        if url in known_urls and not _is_recently_saved(tx, url, member_id, now_ms):",
            "        if True:",
            "node/p2p/test_dialer.py::test_evicted_mdns_address_does_not_return_as_verified",
        ),
        (
            "        elif is_from_mdns:",
            "        elif False:",
            "node/p2p/test_dialer.py::test_short_lived_mdns_connections_are_limited",
        ),
        (
            "            stored_address = stored.get(url)\n",
            "            stored_address = stored.get(url)\n"
            "            addresses = [entry for entry in addresses if entry.url != url]\n",
            "node/p2p/test_dialer.py::test_claiming_another_members_address_does_not_block_it",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/duplicate_nodes.py",
        (
            " instance_ids.DUPLICATE_RUN_IDS_KEY",
            "",
            "node/p2p/test_gossip_service.py::test_replayed_duplicate_proof_does_not_undo_takeover",
        ),
        (
            "duplicate_nodes.verify_duplicate_proof(report.proof, coop_id, identity)",
            "report.instance",
            "node/p2p/test_gossip_service.py::test_unproven_duplicate_claim_does_not_halt_node",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/image_fetcher.py",
        (
            "        self._failed_ms[member_id, name] = self._host.context.env.monotonic_ms()",
            "        pass",
            "shop/products/test_images.py::test_failed_fetch_is_not_repeated",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/join.py",
        (
            "    for offset in range(0, len(members), NAMES_PER_REQUEST):",
            "    for offset in range(0, 1_000_000, NAMES_PER_REQUEST):",
            "node/p2p/test_join.py::test_member_name_requests_are_bounded_by_roster",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/peer_client.py",
        (
            "except Exception as error:",
            "except ValueError as error:",
            "node/p2p/test_peer_client.py::test_unparsable_response_is_an_ordinary_failure",
        ),
        (
            "        elif proof.member_id != target.listener:",
            "        elif False:",
            "node/p2p/test_peer_client.py::test_request_is_not_sent_to_another_member",
        ),
        (
            "            if not (coop.state.is_member(proof.member_id) or (accepts_former and is_former)):",
            "            if False:",
            "node/p2p/test_peer_client.py::test_invitation_is_sent_only_to_a_member",
        ),
        (
            "() if known is None else known.log",
            "()",
            "node/p2p/test_peer_client.py::test_tunnel_is_reused_until_the_listeners_key_is_replaced",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/channel.py",
        (
            "MAX_SINGLE_FRAME_MESSAGE_BYTES if is_peer_anonymous else ",
            "",
            "node/server/test_tunnel_server.py::test_tunnel_does_not_buffer_messages_of_several_frames",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/tunnel.py",
        (
            "    signing.verify_object(signed, domain, coop_id, listener.current.key)",
            "    pass",
            "node/p2p/test_peer_client.py::test_attacker_in_the_middle_cannot_pass_on_the_proof",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/join.py",
        (
            "        if not context.database.read(_has_signed_for, context, coop_id):",
            "        if False:",
            "node/p2p/test_peer_client.py::test_chain_is_restored_only_for_the_coop_that_we_signed_for",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/mdns.py",
        (
            "    if any(address.url == url and not address.is_hint for address in addresses):",
            "    if False:",
            "node/p2p/test_mdns.py::test_announcements_cannot_displace_known_addresses_or_fill_the_table",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/gossip_service.py",
        (
            "connection.is_open and self._is_member(connection)",
            "connection.is_open",
            "node/p2p/test_admission.py::test_stranger_is_not_synced_with_and_cannot_push",
        ),
        (
            "                connection.admitted.clear()",
            "                pass",
            "node/p2p/test_admission.py::test_member_that_leaves_loses_its_open_connection",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/admission.py",
        (
            "connection.close(None, error.detail)",
            "del error",
            "node/p2p/test_admission.py::test_session_ends_when_its_key_is_replaced",
        ),
    ),
    *_in_file(
        "coopnode/node/server/tunnel_server.py",
        (
            "RELAY_CLIENT_PREFIX + socket.handshake_hash.hex()",
            "RELAY_CLIENT_PREFIX",
            "node/server/test_tunnel_server.py::test_stalled_relayed_tunnels_do_not_block_other_callers",
        ),
        (
            " and (route.path in paths or route.path.startswith(IMAGE_PATH))",
            "",
            "shop/site/test_tunnel.py::test_tunnel_serves_only_what_peers_need",
        ),
        (
            "route.path, reject_plaintext)",
            "route.path, route.handler)",
            "node/server/test_tunnel_server.py::test_messages_and_applications_are_rejected_in_plaintext",
        ),
        (
            "        app[IS_TUNNEL_KEY] = True",
            "        pass",
            "node/server/test_tunnel_server.py::test_rate_limit_applies_to_the_real_client_or_the_relay",
        ),
        (
            'server(), client or "")',
            "server())",
            "node/server/test_tunnel_server.py::test_tunnels_beyond_a_clients_limit_are_closed",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/mdns_guard.py",
        (
            'connection.close(None, "the connection is stalled")',
            "pass",
            "node/p2p/test_mdns_guard.py::test_stalled_connection_is_replaced",
        ),
        (
            'connection.close(None, "already connected")',
            "pass",
            "node/p2p/test_mdns_guard.py::test_impostor_cannot_displace_direct_connection",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/messaging/recovery.py",
        (
            'LAST_COUNTED_KEY = "last_counted_message"',
            'LAST_COUNTED_KEY = "SELECT count FROM messages"',
            "test_architecture.py::test_sql_is_only_in_storage",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/query_forwarding.py",
        (
            "if stock is None or listing.head.head_id != stock.head.head_id:",
            "if stock is None:",
            "node/p2p/test_query_forwarding.py::test_stock_and_listing_must_come_from_the_same_head",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/quota_throttle.py",
        (
            '            author = b""',
            "            pass",
            "node/p2p/test_quota_throttle.py::test_applicants_share_one_quota",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/sync/deltas.py",
        (
            "        remaining_bytes -= len(bodies[name])",
            "        pass",
            "node/p2p/sync/test_scheduler.py::test_delta_decompression_is_bounded",
        ),
    ),
    *_in_file(
        "coopnode/shop/treasury/former_members.py",
        (
            "(is_decided or (allow_undecided and rows))",
            "True",
            "shop/treasury/test_former_members.py::test_one_witness_cannot_rewrite_the_reports",
        ),
    ),
    *_in_file(
        "coopnode/protocol/catalog/countersignatures.py",
        (
            "if len(witnesses) < MIN_WITNESSES:",
            "if True:",
            "shop/treasury/test_countersignatures.py::test_former_treasurer_cannot_add_or_remove_entries",
        ),
    ),
    *_in_file(
        "coopnode/protocol/catalog/head.py",
        (
            "    if new.version == current.version and new.head_id != current.head_id:",
            "    if False:",
            "protocol/catalog/test_head.py::test_two_heads_of_one_version_are_equivocation_and_lower_id_wins",
        ),
        (
            "    if ahead_ms > limits.MAX_CLOCK_SKEW_MS:",
            "    if False:",
            "protocol/catalog/test_head.py::test_head_may_be_at_most_five_minutes_ahead",
            "node/state/ingest/test_pipeline.py::test_future_head_is_deferred_until_its_time",
        ),
        (
            "    return StreamVersion(current.epoch, max(now_us, current.rev + 1))",
            "    return StreamVersion(current.epoch, now_us)",
            "node/state/test_publisher.py::test_revisions_increase_when_clock_goes_back",
        ),
    ),
    *_in_file(
        "coopnode/protocol/crypto/identity.py",
        (
            "        signing.verify_object(signed, domain, coop_id, self.get_key_for_epoch(epoch))",
            "        signing.verify_object(signed, domain, coop_id, self.current.key)",
            "protocol/crypto/test_identity.py::test_key_is_rejected_outside_its_epochs",
        ),
        (
            "        if self.is_frozen and epoch > self.current.epoch:",
            "        if False:",
            "protocol/crypto/test_identity.py::test_frozen_identity_cannot_sign_past_fork_until_resolved",
        ),
        (
            "        signing.verify_object(signed, domain, coop_id, self.get_key_for_epoch(epoch))",
            "        return",
            "simulator/test_scenarios.py::test_byzantine_nodes_cannot_forge_or_suppress_items",
        ),
        (
            "        return 0\n",
            "        return 1\n",
            "node/state/test_keystore.py::test_recovery_key_overrides_stolen_rotation_key",
        ),
        (
            "    return [\n"
            "        statement for statement in path if statement.prev == previous.statement_id and "
            "statement.epoch > previous.epoch\n"
            "    ]",
            "    return []",
            "node/governance/members/test_key_recovery.py::test_member_without_keys_is_recovered_by_vote",
        ),
    ),
    *_in_file(
        "coopnode/protocol/crypto/keys.py",
        (
            "    if y in LOW_ORDER_Y:",
            "    if False:",
            "protocol/crypto/test_keys.py::test_published_vectors_get_strict_verdict",
        ),
        (
            "        key.verify(signature, message)",
            "        pass",
            "protocol/test_decoders.py::test_signed_or_hashed_bytes_reject_any_single_byte_change",
        ),
    ),
    *_in_file(
        "coopnode/protocol/crypto/signing.py",
        (
            'return b"coopnode/" + domain.encode() + b"/v1\\0" + coop_id + body',
            "return body",
            "protocol/crypto/test_signing.py::test_signature_is_bound_to_kind_and_coop",
        ),
    ),
    *_in_file(
        "coopnode/protocol/encoding.py",
        (
            "    if len(raw) > max_bytes:",
            "    if False:",
            "protocol/test_encoding.py::test_decompression_bomb_is_rejected",
            "protocol/test_encoding.py::test_decompression_limit_is_exact",
        ),
    ),
    *_in_file(
        "coopnode/protocol/goal_rooms/entry.py",
        (
            "self.epoch // limits.EPOCHS_PER_KEY",
            "self.epoch",
            "protocol/goal_rooms/test_authorization.py::test_key_change_within_old_key_epochs_excludes_nothing",
        ),
        (
            "entry.key_number > identity.current.epoch // limits.EPOCHS_PER_KEY",
            "False",
            "protocol/goal_rooms/test_entry.py::test_entry_beyond_current_key_epochs_is_rejected",
        ),
    ),
    *_in_file(
        "coopnode/protocol/goal_rooms/authorization.py",
        (
            "self._filter_excluded(\n                    member_id, key_number, masks[key_number]\n                )",
            "masks[key_number]",
            "protocol/goal_rooms/test_authorization.py::test_key_change_forged_by_thief_is_overridden",
        ),
    ),
    *_in_file(
        "coopnode/protocol/goal_rooms/reducer.py",
        (
            "len(room.participants) >= MAX_ROOM_TOTAL_PARTICIPANTS",
            "False",
            "protocol/goal_rooms/test_reducer.py::test_room_admits_at_most_500_participants_in_total",
        ),
        (
            ">= MAX_ROOM_ITEMS_PER_MEMBER",
            "< 0",
            "protocol/goal_rooms/test_reducer.py::test_items_are_limited_to_2000_per_member",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/actions/poll_lifecycle.py",
        (
            '    if action["lists"] and state.time_ms < poll.due_ms:',
            "    if False:",
            "protocol/governance/actions/test_poll_lifecycle.py::test_poll_cannot_be_counted_early_or_twice",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/block_validation.py",
        (
            "if block.time_ms < now_ms - MAX_BLOCK_AGE_MS:",
            "if False:",
            "node/state/consensus/test_block_dates.py::test_leader_cannot_shorten_a_vote_by_backdating",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/admission.py",
        (
            "        if len(attested_ids - state.members.keys() - {subject_id}) >= MAX_ATTESTED_NON_MEMBERS:",
            "        if False:",
            "protocol/governance/test_admission.py::test_attestations_about_non_members_are_limited_per_member",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/overlay.py",
        (
            "    missing_outbound = MIN_OUTBOUND_CONNECTIONS - sum(connection.is_outbound for connection in alive)",
            "    missing_outbound = MIN_OUTBOUND_CONNECTIONS - len(alive)",
            "protocol/p2p/test_overlay.py::test_some_connections_are_always_outbound",
        ),
        (
            "    return is_full_mesh(member_count) or connection_count < MAX_PEER_CONNECTIONS",
            "    return True",
            "protocol/p2p/test_overlay.py::test_inbound_connections_are_limited",
        ),
        (
            "    return not has_other_neighbor and peer not in admitted and len(admitted) < MAX_TOTAL_CONNECTIONS",
            "    return not has_other_neighbor",
            "protocol/p2p/test_overlay.py::test_extra_places_are_limited_to_members_without_another_connection",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/catalog_sync.py",
        (
            "        if summary.hash != expected.hash:",
            "        if False:",
            "node/p2p/test_gossip_service.py::test_mismatched_chunk_closes_session_and_is_not_stored",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/session.py",
        (
            "                self._handshake_hash,\n",
            "",
            "protocol/p2p/test_session.py::test_proof_cannot_be_replayed_in_another_session",
            "e2e/test_interception.py::test_mdns_impostor_reads_nothing",
        ),
        (
            "                signer.value,\n",
            '                "both",\n',
            "protocol/p2p/test_session.py::test_proof_cannot_be_reflected",
        ),
        (
            "            if now_ms >= self._deadline_ms:",
            "            if False:",
            "protocol/p2p/test_session.py::test_handshake_times_out",
        ),
        (
            "            return self._deadline_ms\n",
            "            return self._deadline_ms + self._last_received_ms\n",
            "protocol/p2p/test_session.py::test_traffic_does_not_extend_handshake_timeout",
        ),
        (
            "        if now_ms >= self._last_received_ms + self.timeout_ms:",
            "        if False:",
            "protocol/p2p/test_session.py::test_silent_peer_times_out",
        ),
    ),
    *_in_file(
        "coopnode/protocol/treasury/sales_reports.py",
        (
            "0, totals.shares_fee_minor -",
            "0, 0 -",
            "protocol/treasury/test_sales_reports.py::test_shares_exceeding_the_group_purchase_owe_a_fee",
        ),
        (
            "max(sold.fee_minor, min(0, bought.fee_minor))",
            "max(sold.fee_minor, bought.fee_minor)",
            "shop/treasury/test_audits.py::test_forged_account_record_is_an_unproven_claim",
        ),
        (
            "return uncovered_minor + excess_minor",
            "return uncovered_minor",
            "protocol/treasury/test_sales_reports.py::test_invented_returns_earn_no_credit",
        ),
        (
            "min(charged_minor, MAX_BILLED_MINOR)",
            "charged_minor",
            "protocol/treasury/test_sales_reports.py::test_huge_commissions_leave_the_record_valid",
        ),
    ),
    *_in_file(
        "coopnode/protocol/treasury/refunds.py",
        (
            "min(0, other_result_minor)",
            "other_result_minor",
            "protocol/treasury/test_refunds.py::test_no_sequence_of_self_dealing_orders_raises_the_net_result",
        ),
        (
            "max(declared_minor, evident_minor)",
            "evident_minor",
            "protocol/treasury/test_refunds.py::test_no_sequence_of_self_dealing_orders_raises_the_net_result",
        ),
        ("max(0, unpaid.get(seller, 0))", "0", "protocol/treasury/test_refunds.py::test_unpaid_fees_earn_nothing"),
    ),
    *_in_file(
        "coopnode/protocol/treasury/sales.py",
        (
            "until_ms = max([now_ms, *times_ms])",
            "until_ms = max(times_ms)",
            "protocol/treasury/test_sales.py::test_fee_accrues_without_the_sellers_help",
        ),
        (
            "if order.is_billing_suspended:",
            "if False:",
            "protocol/treasury/test_sales.py::test_statement_bills_only_delivered_and_undisputed_orders",
        ),
        (
            'if not referrer.get("on_statement") or',
            "if True or",
            "protocol/treasury/test_sales.py::test_storefront_that_placed_the_order_derives_its_commission",
        ),
    ),
    *_in_file(
        "coopnode/protocol/treasury/statements.py",
        (
            "max(0, credited_minor - open_minor)",
            "credited_minor",
            "protocol/treasury/test_statements.py::test_buyer_cannot_omit_a_charge_and_collect_its_reversal",
        ),
    ),
    *_in_file(
        "coopnode/protocol/treasury/audits.py",
        (
            "message.number < read_counts[message.author]",
            "True",
            "protocol/treasury/test_audits.py::test_seller_cannot_add_a_cancellation_that_was_never_delivered",
        ),
    ),
    *_in_file(
        "coopnode/protocol/treasury/mandates.py",
        (
            "_select(by_member, MandateEventKind.GRANT)\n",
            "_select([*by_treasurer, *by_member], MandateEventKind.GRANT)\n",
            "protocol/treasury/test_mandates.py::test_treasurer_cannot_grant_a_mandate_by_sending_it_out_of_order",
        ),
        (
            "bool(grants) and not is_revoked and",
            "bool(grants) and",
            "modules/bank/direct_debits/test_operations.py::test_revoked_mandate_is_not_used",
        ),
        (
            ' and grants[-1].body["creditor_id"] == request.body["creditor_id"]',
            "",
            "modules/bank/direct_debits/test_operations.py::test_mandate_is_for_one_creditor_and_only_the_treasurer_has_it",
        ),
    ),
    *_in_file(
        "coopnode/modules/bank/direct_debits/service.py",
        (
            "from coopnode.shop.treasury import reports\n",
            "from types import SimpleNamespace\n"
            "reports = SimpleNamespace(get_treasurer_terms="
            "lambda _, c: dict.fromkeys(c.state.members, [(0, 2**50)]))\n",
            "modules/bank/direct_debits/test_operations.py::test_request_from_another_member_is_not_shown",
        ),
        (
            "months[-mandates.MAX_REPORTED_MONTHS :]",
            "[]",
            "modules/bank/direct_debits/test_operations.py::test_next_treasurer_learns_what_was_collected",
        ),
    ),
    *_in_file(
        "coopnode/modules/bank/reader.py",
        (
            " and not _CSV_SYNTAX.search(preamble)",
            "",
            "modules/bank/test_readers.py::test_payer_cannot_plant_a_statement_in_the_remittance_text",
        ),
    ),
    *_in_file(
        "coopnode/protocol/orders/amendments.py",
        ("if needs_consent(order, amended):", "if False:", "protocol/orders/test_amendments.py::test_consent"),
    ),
    *_in_file(
        "coopnode/shop/orders/treasury_reporting.py",
        (
            "+ sales.MAX_CLOCK_LEAD_MS",
            "+ 2**53",
            "shop/treasury/test_audits.py::test_postdated_message_is_not_accepted",
        ),
    ),
    *_in_file(
        "coopnode/shop/orders/customer_accounts.py",
        (
            " if terms.home == get_party_member_id(order.buyer) else None",
            "",
            "modules/companies/test_suppliers.py::test_terms_and_balance_follow_a_move_and_the_old_node_loses_them",
        ),
    ),
    *_in_file(
        "coopnode/modules/trade_accounts/balances.py",
        (
            "order.balance_due_minor <= get_available_minor(tx, account)",
            "True",
            "modules/trade_accounts/test_accounts.py::test_only_one_of_two_racing_orders_gets_the_last_credit",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/guests/limits.py",
        (
            "held_milli, deducted_milli = holds.get(sku, (0, 0))",
            "held_milli, deducted_milli = 0, 0",
            "shop/orders/test_guest_limits.py::test_guests_cannot_drain_the_stock",
        ),
        (
            "EmailConsent.NONE if own_guest is None",
            "EmailConsent.CONFIRMED if own_guest is None",
            "shop/orders/test_guest_limits.py::test_only_confirmation_on_the_sellers_own_site_raises_the_limit",
        ),
    ),
    *_in_file(
        "coopnode/modules/trade_accounts/moves.py",
        (
            "if is_current and key == account.transfer_key:",
            "if is_current:",
            "modules/companies/test_suppliers.py::test_export_brings_no_terms_and_a_new_key_revokes_it",
        ),
        (
            "if message.member_id != account.home:",
            "if False:",
            "modules/companies/test_suppliers.py::test_export_brings_no_terms_and_a_new_key_revokes_it",
        ),
    ),
    *_in_file(
        "coopnode/shop/orders/seller_automation.py",
        (
            "details_email.queue_details(mailbox.tx, context, thread_id, order)",
            "pass",
            "shop/payments/test_details_email.py::test_seller_emails_the_details_once",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/guests/blocklist.py",
        (
            "if not is_pending or",
            "if True or",
            "shop/orders/test_guest_limits.py::test_seller_refuses_the_guests_of_one_node",
        ),
    ),
    *_in_file(
        "coopnode/shop/treasury/audits.py",
        (
            "is_awaited and now_ms < audit.deadline_ms",
            "is_awaited",
            "shop/treasury/test_audits.py::test_silent_seller_only_delays_the_audit",
        ),
        (
            "if not is_entitled or not",
            "if not",
            "shop/treasury/test_audits.py::test_orders_are_disclosed_only_to_a_treasurer_and_only_in_a_dispute",
        ),
    ),
    *_in_file(
        "coopnode/protocol/validation.py",
        (
            "unknown field {name[:40]!a}",
            "unknown field {name}",
            "protocol/test_validation.py::test_unknown_field_name_is_escaped_and_truncated_in_error",
        ),
    ),
    *_in_file(
        "coopnode/node/storage/image_store.py",
        (
            "        if excess_bytes <= 0:",
            "        if True:",
            "node/inventory/test_image_store.py::test_eviction_within_one_hour_removes_only_what_is_needed",
        ),
    ),
    *_in_file(
        "coopnode/shop/ledger/exports.py",
        (
            "escape_csv_formula(entry.party)",
            "entry.party",
            "shop/treasury/test_reports.py::test_csv_export_escapes_formulas",
        ),
    ),
    *_in_file(
        "coopnode/shop/site/admin/auth.py",
        (
            '                return mark_no_store(see_other("/login", next=request.rel_url.raw_path_qs))',
            "                return await handler(request)",
            "shop/site/test_admin_pages.py::test_admin_pages_require_login",
        ),
    ),
    *_in_file(
        "coopnode/shop/site/admin/auth.py",
        (
            "state.actor.require(*list_required_permissions(operation))",
            "pass",
            "shop/site/test_access_control.py::test_every_admin_route_admits_only_its_roles",
        ),
        (
            "removed.\n"
            "            request[_STATE_KEY] = self._create_state(request, await self.require_login(request))",
            "removed.\n            request[_STATE_KEY] = self._create_state(request, current)",
            "shop/users/test_admin.py::test_user_removed_during_a_request_cannot_finish_it",
        ),
        (
            "state.actor.require(fresh=True)",
            "pass",
            "shop/users/test_admin.py::test_stolen_session_cannot_change_credentials_or_bank_details",
        ),
        (
            "        state.is_sensitive = True\n",
            "",
            "shop/users/test_admin.py::test_form_is_kept_across_the_confirmation_and_the_owner_is_notified",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/users.py",
        (
            "    if changed.is_disabled:\n",
            "    if False:\n",
            "shop/users/test_admin.py::test_changes_to_a_user_apply_at_once",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/admin/login.py",
        (
            "        self._password_throttle.begin_attempt(client, now_ms)\n",
            "",
            "shop/users/test_admin.py::test_only_the_guesser_is_slowed_down",
        ),
        (
            "        self._code_throttle.begin_attempt(guesser, now_ms)\n",
            "",
            "shop/users/test_admin.py::test_codes_cannot_be_guessed_from_many_addresses",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/totp.py",
        (
            "    if step is None or step <= user.totp_step:",
            "    if step is None:",
            "shop/users/test_admin.py::test_codes_work_only_once",
        ),
    ),
    *_in_file(
        "coopnode/node/catalog/search/vocabulary.py",
        (
            "dict.fromkeys(terms + displaced)",
            "terms",
            "node/catalog/search/test_seller_share.py::test_invented_words_do_not_displace_a_rivals_word",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/https/addresses.py",
        (
            "_MAX_NETLOC_CHARS = 253",
            "_MAX_NETLOC_CHARS = 10**6",
            "modules/storefronts/test_addresses.py::test_long_host_is_refused_before_it_is_encoded",
        ),
    ),
    *_in_file(
        "coopnode/common/unicode.py",
        (
            "if len(text) > _MAX_UNCHECKED_CHARS:",
            "if False:",
            "shop/users/test_login_limits.py::test_runs_of_every_combining_mark_are_cut",
        ),
    ),
    *_in_file(
        "coopnode/shop/orders/notifications.py",
        (
            "elif side is OrderSide.SELLER and event.kind is not OrderEventKind.PLACE_ORDER:",
            "elif False:",
            "shop/orders/test_guest_limits.py::test_member_cannot_flood_the_sellers_inbox",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/guests/emails.py",
        (
            "not reserve_repeat(tx, context, email.address, content)",
            "False",
            "modules/companies/test_suppliers.py::test_seller_cannot_flood_a_companys_inbox",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/guests/email_quotas.py",
        (
            "QUOTAS[purpose]",
            "EmailQuota(Quota(999, 99), Quota(999, 99))",
            "shop/legal/test_pages.py::test_number_and_email_only_send_the_buyer_a_link",
            "shop/buyers/test_account.py::test_requests_for_links_are_limited_and_reveal_no_account",
        ),
    ),
    *_in_file(
        "coopnode/common/email_addresses.py",
        (' or "=?" in text', "", "shop/site/test_jobs.py::test_bad_email_delays_no_other"),
    ),
    *_in_file(
        "coopnode/shop/buyers/guests/email_quotas.py",
        (
            "if not _has_room(tx, site_quota,",
            "if False and _has_room(tx, site_quota,",
            "modules/companies/test_invitation_emails.py::test_invitations_are_limited_and_stop_no_order_confirmation",
        ),
        (
            "quota.recipient, purposes, parties,",
            "quota.recipient, purposes, (),",
            "shop/site/test_jobs.py::test_orders_in_a_buyers_name_lose_no_confirmation",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/sign_in.py",
        (
            "    tx.table(BuyerUserTable).revoke_links(link.email)",
            "    pass",
            "shop/buyers/test_account.py::test_link_works_once_and_only_by_a_click",
        ),
        (
            "if link is None or not hmac.compare_digest(",
            "if link is None and not hmac.compare_digest(",
            "shop/buyers/test_account.py::test_link_works_once_and_only_by_a_click",
        ),
        (
            " < MAX_VALID_LINKS",
            " < 99",
            "shop/buyers/test_account.py::test_requests_for_links_are_limited_and_reveal_no_account",
        ),
    ),
    *_in_file(
        "coopnode/shop/notifications/order_emails.py",
        (
            " if item.title != item.sku)",
            ")",
            "shop/notifications/test_order_confirmation.py::test_unknown_sku_is_not_repeated_to_an_unconfirmed_address",
        ),
    ),
    *_in_file(
        "coopnode/shop/cart/checkout.py",
        (
            "email.lower() == verified_email",
            "bool(verified_email)",
            "shop/buyers/test_account.py::test_only_the_accounts_own_address_needs_no_confirmation",
        ),
    ),
    *_in_file(
        "coopnode/protocol/orders/customers.py",
        (
            "    except ProtocolError:\n        return False",
            "    except ProtocolError:\n        return True",
            "protocol/orders/test_customers.py::test_proof_is_worthless_in_any_other_order",
        ),
    ),
    *_in_file(
        "coopnode/modules/companies/service.py",
        (
            "if is_withdrawal != (purchase.requester == access.user.email):",
            "if False:",
            "modules/companies/test_service.py::test_order_over_the_limit_leaves_once_after_another_user_approves",
        ),
        (
            "        if list_approval_reasons(tx, context, access, totals, self.row.cost_center, self.row):",
            "        if False:",
            "modules/companies/test_service.py::test_higher_price_after_approval_needs_another_approval",
        ),
    ),
    *_in_file(
        "coopnode/modules/companies/transfer.py",
        (
            "    passwords.check_strength(passphrase)",
            "    pass",
            "modules/companies/test_transfer.py::test_company_moves_with_its_key_history_and_invoices",
        ),
    ),
    *_in_file(
        "coopnode/shop/cart/pages/checkout.py",
        (
            "form.get(name) or ",
            "",
            "modules/companies/test_account_pages.py::test_user_removed_in_mid_checkout_orders_nothing",
        ),
    ),
    *_in_file(
        "coopnode/shop/orders/pages.py",
        (
            "await node.read(guest_hooks.find_business_checkout.run_until_result, order_rows[0].cart_id)",
            "None",
            "modules/companies/test_account_pages.py::test_request_is_approved_and_shows_in_the_spend",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/order_history.py",
        (
            "if only_own and not is_own:",
            "if False:",
            "shop/buyers/test_account.py::test_account_takes_over_only_its_own_orders",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/tables/buyer_accounts.py",
        (
            "buyer_addresses WHERE account_id = ? AND id = ?",
            "buyer_addresses WHERE ? AND id = ?",
            "modules/shopping/test_saved_lists.py::test_addresses_and_lists_belong_to_one_account",
        ),
    ),
    *_in_file(
        "coopnode/shop/buyers/pages/session.py",
        (
            "            csrf.check_csrf_token(session.token, form)",
            "            pass",
            "shop/buyers/test_account.py::test_forms_need_the_token_and_sensitive_ones_a_recent_sign_in",
        ),
        (
            "if fresh and not session.is_fresh:",
            "if False:",
            "shop/buyers/test_account.py::test_forms_need_the_token_and_sensitive_ones_a_recent_sign_in",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/passkeys.py",
        (
            "    if stored is None or passkey.challenge_ms <= stored.challenge_ms:",
            "    if stored is None:",
            "browser/test_accounts.py::test_passkey_logs_in_and_confirms",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/admin_sessions.py",
        (
            "    tx.table(SessionTable).delete_for_user(session.user_id)\n",
            "",
            "shop/users/test_admin.py::test_changed_password_ends_other_sessions",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/admin/login.py",
        (
            '    return path if path == ADMIN_HOME or path.startswith(("/admin/", "/admin?", '
            '"/votes/")) else ADMIN_HOME',
            "    return path or ADMIN_HOME",
            "shop/site/test_admin_pages.py::test_open_redirects_are_prevented",
        ),
    ),
    *_in_file(
        "coopnode/modules/admin_api/tokens.py",
        (
            "if scope not in token.scopes.split()]",
            "if False]",
            "modules/admin_api/test_api_access.py::test_every_operation_as_every_role_and_as_a_stranger",
        ),
        (
            'hashlib.sha256(secret.encode(errors="replace")).digest()',
            'secret.encode(errors="replace")',
            "modules/admin_api/test_api_access.py::test_secret_is_neither_stored_nor_logged",
        ),
    ),
    *_in_file(
        "coopnode/modules/admin_api/api.py",
        (
            "    token = tokens.authorize(tx, request.secret, request.endpoint.scopes, context.env.now_ms())",
            "    token = tx.table(ApiTokenTable).list_all()[0]",
            "modules/admin_api/test_api_access.py::test_token_revoked_in_mid_request_changes_nothing",
        ),
        (
            "result.id.encode() if isinstance(result, AdminOrder) else body",
            "body",
            "modules/admin_api/test_api_operations.py::test_replay_does_not_outlive_erasure",
        ),
    ),
    *_in_file(
        "coopnode/modules/admin_api/rpc_schemas.py",
        (
            'sensitive_action = Message("Created an API token")',
            "sensitive_action = None",
            "modules/admin_api/test_admin.py::test_secrets_need_fresh_authentication",
        ),
    ),
    *_in_file(
        "coopnode/shop/webhooks/webhooks.py",
        (
            "public if config.hosting_url else public | _LOCAL_KINDS",
            "public | _LOCAL_KINDS",
            "shop/webhooks/test_webhooks.py::test_hosted_seller_cannot_reach_the_hosts_network",
        ),
    ),
    *_in_file(
        "coopnode/modules/feeds/api.py",
        (
            "        if not webhooks.verify_webhook(settings, secret, request.headers, body):",
            "        if False:",
            "modules/feeds/test_api.py::test_signed_webhook_triggers_a_feed_run",
        ),
        (
            "            if hmac.compare_digest(webhooks.get_webhook_token(node.context.keys, "
            "settings).encode(), token.encode()):",
            "            if True:",
            "modules/feeds/test_api.py::test_webhook_url_is_unguessable_and_body_is_limited",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/tls_handshakes.py",
        (
            "self._usage.find_busiest()",
            "next(iter(self._pending))",
            "node/server/middleware/test_tls_handshakes.py::test_stalled_handshakes_displace_only_their_own_client",
        ),
        (
            "error.__traceback__ = None",
            "pass",
            "node/server/middleware/test_tls_handshakes.py::test_failed_handshake_is_freed_without_garbage_collection",
        ),
        (
            "ssl_handshake_timeout=HANDSHAKE_TIMEOUT_S",
            "ssl_handshake_timeout=3_600",
            "node/server/middleware/test_tls_handshakes.py::test_stalled_handshake_times_out",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/connection_limits.py",
        (
            "if connection.ssl_context is not None and",
            "if False and",
            "node/server/middleware/test_tls_handshakes.py::test_limiter_handles_idle_and_half_closed_tls_connections",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/responses.py",
        ("    if request.secure:", "    if False:", "browser/test_https.py::test_guest_orders_over_https"),
    ),
    *_in_file(
        "coopnode/common/config.py",
        (
            'self.port_mapping == "on"',
            'self.port_mapping != "off"',
            "e2e/test_port_mapping.py::test_operator_is_asked_once_and_only_on_a_terminal",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/peer_only.py",
        (
            "request.path.startswith(PEER_PATH_PREFIXES)",
            "True",
            "e2e/test_port_mapping.py::test_shops_behind_routers_form_a_coop_and_recover",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/reachability/service.py",
        (
            "in self._checks.items() if check.is_usable",
            "in self._checks.items()",
            "e2e/test_port_mapping.py::test_shops_behind_routers_form_a_coop_and_recover",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/reachability/port_mapper.py",
        (
            "if problem := _find_problem(mapping, self._required_port):",
            "if problem := None:",
            "node/p2p/reachability/test_port_mapper.py::test_unusable_mapping_is_removed_and_explained",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/reachability/gateway.py",
        (
            "sender == str(route.gateway) and ",
            "",
            "node/p2p/reachability/test_port_mapper.py::test_garbage_and_replies_from_other_hosts_are_ignored",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/reachability/upnp.py",
        (
            "except Exception as error:",
            "except OSError as error:",
            "node/p2p/reachability/test_port_mapper.py::test_hostile_upnp_device_is_survived",
        ),
        (", only_ip=gateway", "", "node/p2p/reachability/test_port_mapper.py::test_upnp_contacts_only_the_gateway"),
    ),
    *_in_file(
        "coopnode/node/p2p/reachability/dial_back.py",
        (
            "only_ip=address",
            "only_ip=None",
            "node/p2p/reachability/test_dial_back.py::test_only_the_requesters_address_is_dialed",
        ),
        (
            " or not self._acquire_quota(connection.peer)",
            "",
            "node/p2p/reachability/test_dial_back.py::test_dial_backs_are_rate_limited_per_member",
        ),
        (
            " and not has_arrived",
            " and False",
            "node/p2p/reachability/test_dial_back.py::test_one_lying_member_does_not_decide",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/plain_http.py",
        (
            "address[1] != config.http_port",
            "True",
            "node/runtime/https/test_ports.py::test_plain_port_serves_no_page_before_the_first_certificate",
        ),
        (
            "{url}/",
            "https://{request.host}/",
            "e2e/test_https.py::test_https_survives_renewal_restart_and_an_unreachable_authority",
        ),
    ),
    *_in_file(
        "coopnode/modules/storefronts/pages.py",
        (
            "*storefront.embed_origins",
            '"*"',
            "modules/storefronts/test_pages.py::test_embed_works_only_on_named_sites",
        ),
    ),
    *_in_file(
        "coopnode/modules/hosting/operations.py",
        (
            "other.name != name",
            "False",
            "modules/hosting/test_middleware.py::test_tenant_gets_only_the_domains_that_its_host_assigns",
        ),
    ),
    *_in_file(
        "coopnode/common/data_dir.py",
        (
            '"setup.json", "tls"}',
            '"setup.json"}',
            "node/runtime/https/test_cli.py::test_backup_omits_tls_keys_and_restore_keeps_them",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/https/store.py",
        (
            "            self._write(candidate, pem)",
            "            self._write(candidate, pem)\n            self._write(self.certificate_path, pem)",
            "node/runtime/https/test_manager.py::test_unusable_certificate_never_replaces_the_stored_one",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/https/manager.py",
        (
            "retry.host == self._host and",
            "False and",
            "node/runtime/https/test_manager.py::test_retry_after_holds_across_restarts",
        ),
    ),
    *_in_file(
        "coopnode/node/server/listener.py",
        (
            "            if not self.admit(address[0]):",
            "            if False:",
            "node/server/test_listener.py::test_refused_client_is_closed_before_reading",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/connection_limits.py",
        (
            "if rate_limit.is_private_address(address):",
            "if False:",
            "node/server/middleware/test_connection_limits.py::test_private_address_is_never_blocked",
        ),
        (
            "read_bytes >= progress.read_bytes + MIN_PROGRESS_BYTES",
            "read_bytes > progress.read_bytes",
            "node/server/middleware/test_connection_limits.py::test_slow_request_body_closes_connection",
        ),
        (
            "            or (not awaiting_body and unsent != progress.unsent_bytes)",
            "            or not awaiting_body",
            "node/server/middleware/test_connection_limits.py::test_client_that_stops_reading_is_closed",
        ),
        (
            "            while client is not None and len(client_connections) > self._max_per_client:",
            "            while False:",
            "node/server/middleware/test_connection_limits.py::test_per_client_limit_closes_idle_connections_first",
        ),
        (
            "for _ in range(excess):",
            "for _ in range(0):",
            "node/server/middleware/test_connection_limits.py::test_global_limit_closes_connections_of_largest_client",
        ),
        (
            "        if not rate.bucket.try_consume(now_ms, 1):",
            "        if True:",
            "node/server/middleware/test_connection_limits.py::test_new_connections_are_rate_limited",
        ),
        (
            "        if rate.rejected_count >= MAX_REJECTED_ATTEMPTS and client not in self._blocked_until_ms:",
            "        if False:",
            "node/server/middleware/test_connection_limits.py::test_persistent_client_is_blocked_temporarily",
        ),
        (
            "        return now_ms - progress.at_ms >= STALL_TIMEOUT_MS",
            "        return False",
            "shop/cart/test_stalled_request.py::test_incomplete_request_times_out",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/fair_queue.py",
        (
            "if hdrs.UPGRADE in request.headers:",
            "if False:",
            "node/server/middleware/test_fair_queue.py::test_idle_websockets_do_not_block_pages",
        ),
        (
            "            await slots.acquire(client, slot)",
            "            pass",
            "node/server/middleware/test_fair_queue.py::test_concurrency_is_limited_until_the_response_starts",
        ),
        (
            "    return web.Response() if request.transport is None else await handler(request)",
            "    return await handler(request)",
            "node/server/middleware/test_fair_queue.py::test_disconnected_client_is_skipped",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/rate_limit.py",
        (
            "while hops and is_trusted_proxy(address, proxies):",
            "while False:",
            "e2e/test_reverse_proxy.py::test_spoofed_forwarded_for_does_not_bypass_rate_limit",
        ),
        (
            "    while hops and is_trusted_proxy(address, proxies):",
            "    while hops:",
            "node/server/middleware/test_rate_limit.py::test_client_identification",
            "node/server/middleware/test_rate_limit.py::test_trusted_proxy_header_identifies_the_client",
        ),
        (
            "self._rejections.get(key, 0) > MAX_FAST_REJECTIONS\n        )",
            "False)",
            "node/server/middleware/test_rate_limit.py::test_persistent_client_stays_flagged_until_quiet",
        ),
    ),
    *_in_file(
        "coopnode/node/server/middleware/responses.py",
        (
            "        if quota.wait_ms:",
            "        if False:",
            "shop/site/test_responses.py::test_client_over_rate_limit_gets_429",
        ),
    ),
    *_in_file(
        "coopnode/shop/users/admin_sessions.py",
        (
            "    session = tx.table(SessionTable).get(_hash_token(token)) if token else None",
            '    session = tx.table(SessionTable).get(_hash_token(token)) or SessionRow(b"", 1, now_ms, now_ms, 0, "")',
            "shop/site/test_admin_pages.py::test_session_fixation_is_prevented",
        ),
        (
            '    return hashlib.sha256(token.encode(errors="replace")).digest()',
            '    return token.encode(errors="replace")',
            "shop/site/test_admin_pages.py::test_database_holds_no_usable_tokens",
        ),
    ),
    *_in_file(
        "coopnode/modules/hosting/service.py",
        (
            "    headers.append((hdrs.X_FORWARDED_FOR, get_client_address(request)))",
            '    headers.append((hdrs.X_FORWARDED_FOR, request.headers.get("X-Forwarded-For", "")))',
            "modules/hosting/test_middleware.py::test_untrusted_forwarded_for_is_not_passed_on",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/engine.py",
        (
            'action["kind"] == "silent" and not',
            "False and not",
            "node/state/consensus/test_heartbeats.py::test_leader_cannot_evict_a_member_by_ignoring_heartbeats",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/reconvene.py",
        (
            'for call in verified if call.fields["group"] == group}',
            "for call in verified}",
            "protocol/governance/test_block_validation.py::test_one_confirmation_cannot_serve_two_groups",
        ),
    ),
    *_in_file(
        "coopnode/protocol/crypto/belenios/key_generation.py",
        (
            "        return self.size // 2 + 1",
            "        return 2",
            "node/governance/test_secret_polls.py::test_fewer_than_threshold_databases_and_all_traffic_reveal_no_ballot",
        ),
    ),
    *_in_file(
        "coopnode/node/state/ingest/pipeline.py",
        (
            "statement_rules.verify_proofs(statement, coop.state)",
            "pass",
            "node/governance/test_secret_polls.py::test_copied_or_plain_ballot_is_neither_stored_nor_forwarded",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/secret_ballots/trustees.py",
        (
            "elections.sum_ballots(self.poll, ballots) != self.secret.encrypted_sum",
            "False",
            "protocol/governance/test_secret_ballots.py::test_trustee_decrypts_only_the_sum_that_it_has_computed",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/actions/poll_lifecycle.py",
        (
            "has_quorum = len(voters) >= poll.quorum",
            "has_quorum = True",
            "protocol/governance/test_secret_ballots.py::test_count_without_quorum_has_no_sum_and_reopens",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/secret_ballots/trustees.py",
        (
            "complaint := key_generation.find_complaint(*arguments)",
            "complaint := None",
            "node/governance/test_secret_polls.py::test_trustee_who_deals_a_false_share_is_excluded",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/engine.py",
        (
            "not self.trustee_service.can_accept(validation, action)",
            "False",
            "node/governance/test_secret_polls.py::test_tellers_refuse_false_totals",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/trustee_secrets.py",
        (
            "if len(needed) < len(secrets):",
            "if False:",
            "node/governance/test_secret_polls.py::test_nothing_is_decrypted_without_a_quorum",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/own_ballots.py",
        (
            "        if ballot.statement.signed.to_bytes() in returned:",
            "        if returned:",
            "node/governance/test_ballot_status.py::test_only_a_quorum_of_tellers_confirms_and_only_for_that_ballot",
        ),
    ),
    *_in_file(
        "coopnode/node/governance/redaction.py",
        (
            "    if proposal.is_public:",
            "    if True:",
            "shop/site/test_members_only.py::test_anonymous_crawl_finds_no_named_ballot_and_no_accusation",
        ),
    ),
    *_in_file(
        "coopnode/node/p2p/request_handlers.py",
        (
            "    if entry.is_current:",
            "    if True:",
            "shop/site/test_members_only.py::test_peer_endpoints_serve_members_business_only_to_members",
        ),
    ),
    *_in_file(
        "coopnode/protocol/p2p/tunnel.py",
        (
            'DIALER_DOMAIN = "tunnel-dialer"',
            'DIALER_DOMAIN = "tunnel"',
            "shop/site/test_members_only.py::test_dialer_proof_is_valid_only_on_its_own_channel",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/engine.py",
        (
            "self._env.random_bytes(statements.SALT_BYTES)",
            "bytes(statements.SALT_BYTES)",
            "shop/site/test_members_only.py::test_publicly_known_hashes_cover_a_salt",
        ),
    ),
    *_in_file(
        "coopnode/node/governance/views.py",
        (
            "return poll_id in self.chain.public_polls",
            "return True",
            "shop/site/test_members_only.py::test_publicity_applies_only_to_polls_that_open_under_it",
        ),
    ),
    *_in_file(
        "coopnode/node/governance/ballot_status.py",
        (
            "        if member_id in count.voted:",
            "        if last_cast is not None:",
            "shop/governance/test_ballot_status.py::test_voter_is_told_which_ballot_counted",
        ),
    ),
    *_in_file(
        "coopnode/shop/site/rendering.py",
        (
            "        autoescape=True,",
            "        autoescape=False,",
            "shop/products/test_catalog.py::test_member_content_is_escaped",
            "shop/products/test_catalog.py::test_search_query_is_escaped",
        ),
    ),
    *_in_file(
        "coopnode/node/server/api/json_ld.py",
        (
            "        text = text.replace(char, escaped)",
            "        pass",
            "shop/products/test_json_ld.py::test_text_cannot_escape_the_script_element",
        ),
    ),
    *_in_file(
        "coopnode/modules/verifier/page.py",
        (
            "script-src '{_csp_hash(script)}'",
            "script-src 'unsafe-inline'",
            "modules/verifier/test_page.py::test_csp_allows_only_the_inline_script_and_style",
        ),
    ),
    *_in_file(
        "docs/development/decisions.md",
        (
            "above click | BSD-3-Clause |",
            "above click | |",
            "test_docs.py::test_every_dependency_has_its_reason_and_license",
        ),
    ),
    *_in_file(
        "coopnode/protocol/crypto/identity.py",
        (
            "best.overrides(recorded_path[0])",
            "False",
            "node/state/consensus/test_accidents.py::test_recovery_overrides_a_recorded_rotation",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/block_dates.py",
        (
            "return is_postponed",
            "return False",
            "node/state/consensus/test_accidents.py::test_moving_the_clock_does_not_oust_a_member",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/actions/membership_changes.py",
        (
            'parameters.get_int_parameter(state.policy, "leave_ms")',
            "0",
            "shop/governance/test_due_process.py::test_notice_to_leave_can_be_undone",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/backups/download.py",
        (
            "if not may_retry:",
            "self.sources = []\n        if not may_retry:",
            "node/runtime/test_continuous_backup.py::test_one_good_holder_is_enough_and_none_is_believed",
        ),
        (
            " and self._is_believed(source, allowance_ms)",
            "",
            "faults/quiet/test_finder_and_holder.py::test_holder_who_lies_is_named_and_costs_little_time",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/backups/search.py",
        (
            " or self._context.require_state().rules_version > 1",
            "",
            "faults/quiet/test_finder_and_holder.py::test_trial_restore_gives_no_holder_a_way_to_shut_the_shop_out",
        ),
        (
            "map(decode_identity_statement, listing.identity_log)",
            "()",
            "faults/quiet/test_finder_and_holder.py::test_member_with_an_old_roster_cannot_make_newer_backups_look_forged",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/backups/commit_proofs.py",
        (
            "    if not earlier:",
            "    if True:",
            "faults/quiet/test_finder_and_holder.py::test_old_disk_cannot_hide_what_a_dead_shop_has_sold_since",
        ),
        (
            "_get_number(proof) == _get_number(previous) + 1 and implies(proof, previous)",
            "True",
            "faults/quiet/test_finder_and_holder.py::test_old_disk_cannot_hide_what_a_dead_shop_has_sold_since",
        ),
    ),
    *_in_file(
        "coopnode/node/state/keystore.py",
        (
            "rotation_seed = random_bytes(32)  #",
            "rotation_seed = current.rotation_seed  #",
            "faults/quiet/test_finder_and_holder.py::test_old_disk_cannot_replace_a_rotated_key",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/backups/stores.py",
        (
            "sorted(shuffled, key=get_seniority)",
            "shuffled",
            "faults/quiet/test_finder_and_holder.py::test_newcomers_with_chosen_ids_cannot_displace_the_holders",
        ),
    ),
    *_in_file(
        "coopnode/node/server/api/peer_backups.py",
        (
            " and request.method == hdrs.METH_GET",
            "",
            "faults/quiet/test_finder_and_holder.py::test_recovery_proof_only_reads",
        ),
    ),
    *_in_file(
        "coopnode/shop/cart/checkout.py",
        (
            "RepeatableCheckout(generate_access_token(context.env),",
            "RepeatableCheckout(key,",
            "faults/quiet/test_finder_and_holder.py::test_old_disk_cannot_derive_the_link_to_a_later_order",
        ),
    ),
    *_in_file(
        "coopnode/modules/partners/client.py",
        (
            'verify_offer_proof(data or b"", self._coop_id)',
            'verify_offer_proof(data or b"", None)',
            "modules/partners/test_service.py::test_lies_fail_and_the_next_site_answers",
        ),
        (
            " or offer.state.slot < min_slot",
            "",
            "modules/partners/test_service.py::test_replays_end_once_an_honest_site_has_shown_a_later_block",
        ),
        ("cost * MAX_SIZE_COST", "0", "modules/partners/test_service.py::test_large_answers_use_up_the_budget"),
        (
            "self._allows_loopback and ",
            "",
            "modules/partners/test_service.py::test_public_node_calls_no_private_address",
        ),
    ),
    *_in_file(
        "coopnode/modules/partners/tables.py",
        (
            "row.slot >= self.get_state(row.coop_id).slot",
            "True",
            "modules/partners/test_service.py::test_replays_end_once_an_honest_site_has_shown_a_later_block",
        ),
    ),
    *_in_file(
        "coopnode/modules/partners/service.py",
        (
            "-1) + 1) %",
            "-1) * 0) %",
            "modules/partners/test_service.py::test_sites_take_turns_are_named_and_can_be_disabled",
        ),
        (
            " if shows(",
            " if True or shows(",
            "modules/partners/test_service.py::test_illegal_listing_is_reported_and_hidden",
        ),
        (
            "if is_limited or ",
            "if ",
            "modules/partners/test_service.py::test_floods_are_limited_for_each_visitor_and_partner",
        ),
    ),
    *_in_file(
        "coopnode/modules/partners/pages.py",
        (
            "fair_queue.release_slot(request)  #",
            "#",
            "modules/partners/test_service.py::test_silent_partner_delays_no_local_page",
        ),
    ),
    *_in_file(
        "coopnode/modules/assistants/profiles.py",
        (
            "if self._fetches.try_acquire(",
            "if True or self._fetches.try_acquire(",
            "modules/assistants/test_api.py::test_platform_profiles",
        ),
    ),
    *_in_file(
        "coopnode/modules/assistants/pages.py",
        (
            "items=items)",
            "items=items, **request.query)",
            "modules/assistants/test_api.py::test_permalink_changes_nothing_and_earns_no_commission",
        ),
    ),
    *_in_file(
        "coopnode/modules/assistants/catalog.py",
        (
            '{"plain": terms}',
            '{"plain": terms + listing.get("text", "")}',
            "modules/assistants/test_api.py::test_seller_text_stays_in_results_and_no_tool_writes",
        ),
    ),
    *_in_file(
        "coopnode/node/runtime/backups/stores.py",
        (
            "RETENTION_MS = 14 * DAY_MS",
            "RETENTION_MS = 0",
            "node/runtime/test_continuous_backup.py::test_thief_cannot_displace_backups_but_they_expire",
        ),
    ),
    *_in_file(
        "coopnode/protocol/governance/admission.py",
        (
            "and not has_proof(application, invitation, state.coop_id)",
            "and False",
            "faults/quiet/test_member.py::test_code_rebuilt_from_gossip_admits_nobody",
        ),
    ),
    *_in_file(
        "coopnode/node/state/consensus/engine.py",
        (
            "and not self._has_invitation_proof(validation, action)",
            "and False",
            "faults/quiet/test_member.py::test_leader_cannot_put_an_unproven_admission_into_a_block",
        ),
    ),
    *_in_file(
        "requirements.lock",
        ("\nclick==", "\nanything==1.0 \\\nclick==", "tools/test_dependencies.py::test_every_package_has_hashes"),
    ),
)
