"""Defences of docs/threats.md, each switched off by one change of the code: then the tests named beside it must fail.

Only data. Each is a text that occurs once in a file, and what takes its place. Whoever changes such a line sees
`test_switched` fail, and names the new one. Tests that try both by themselves, with a defence and without, need none.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Defence:
    """One line without which attacks succeed. *tests* are written as in docs/threats.md."""

    path: str
    text: str
    off: str
    tests: tuple[str, ...]


def _in(path: str, folder: str, *rows: tuple[str, str, str]) -> list[Defence]:
    """Each row: the text, what takes its place, and the tests, which lie in *folder*."""
    return [Defence(path, text, off, tuple(f"{folder}{one}" for one in tests.split())) for text, off, tests in rows]


DEFENCES: tuple[Defence, ...] = (
    # ── what takes more than its share ──
    *_in(
        "coopnode/goal_rooms/scenarios.py",
        "unit/goal_rooms/test_operations.py::",
        ("round(float(value), places)", "round(value, places)", "test_no_formula_rounds_for_ever"),
    ),
    *_in(
        "coopnode/catalog/search/stock_bitmap.py",
        "unit/catalog/search/test_stock_bitmap.py::",
        (
            "{**self._racks.get(seller, {}), member_id: rack}",
            "{member_id: rack}",
            "test_a_member_whose_id_begins_like_anothers_takes_none_of_its_goods_out",
        ),
    ),
    *_in(
        "coopnode/inventory/importers/archives.py",
        "unit/inventory/importers/test_archives.py::",
        ("part.compress_type not in _BY_BLOCKS", "False", "test_what_cannot_be_unpacked_block_by_block_is_refused"),
    ),
    *_in(
        "coopnode/catalog/search/query_parser.py",
        "unit/catalog/search/test_index.py::",
        ('.encode("utf-8", "replace").decode()', "", "test_any_text_gives_an_answer"),
        ("[:MAX_QUERY_CHARS]", "", "test_only_the_beginning_of_a_long_question_counts"),
        ("range(MAX_CHUNKS)", "range(500)", "test_only_the_beginning_of_a_long_question_counts"),
    ),
    *_in(
        "coopnode/catalog/search/query_builder.py",
        "unit/catalog/search/test_index.py::",
        ("[: words.MAX_CHUNKS]", "", "test_only_the_beginning_of_a_long_question_counts"),
        (
            "        if not chunks:",
            "        if wish.text:\n"
            "            return Question((), (), (tantivy.Index(self.schema).parse_query_lenient(wish.text)[0],))\n"
            "        if not chunks:",
            "test_the_language_of_the_engine_is_words",
        ),
    ),
    *_in(
        "coopnode/web/middleware/connection_limits.py",
        "unit/web/middleware/test_connection_limits.py::",
        ("if is_near(address):", "if False:", "test_a_proxy_that_nobody_has_named_is_heard"),
    ),
    *_in(
        "coopnode/web/middleware/fair_queue.py",
        "unit/web/middleware/test_fair_queue.py::",
        (
            "if hdrs.UPGRADE in request.headers:",
            "if False:",
            "test_websockets_that_say_nothing_do_not_stand_before_pages",
        ),
    ),
    *_in(
        "coopnode/goal_rooms/service.py",
        "unit/goal_rooms/test_handlers.py::",
        (" or changes >= MAX_OWN_CHANGES", "", "test_changes_count_and_not_entries_alone"),
    ),
    *_in(
        "coopnode/goal_rooms/admission.py",
        "unit/goal_rooms/test_handlers.py::",
        ("_effort(box, sender) >= MAX_EFFORT", "False", "test_who_rests_on_old_entries_keeps_others_busy_for_so_long"),
    ),
    *_in(
        "coopnode/protocol/goal_rooms/reducer.py",
        "unit/protocol/goal_rooms/test_reducer.py::",
        ("len(room.people) >= MAX_ROOM_EVER", "False", "test_a_room_has_room_for_500_people_in_its_life"),
        (">= MAX_MEMBER_THINGS", "< 0", "test_a_member_adds_2000_things_and_leaves_room_for_others"),
    ),
    *_in(
        "coopnode/web/middleware/rate_limit.py",
        "e2e/test_reverse_proxy.py::",
        ("while said and speaks_for_others(asks, proxies):", "while False:", "test_a_stranger_cannot_speak_for_others"),
    ),
    # ── members who cheat ──
    *_in(
        "coopnode/core/rollback_reports.py",
        "unit/core/test_rollback_reports.py::",
        ("meta.set_int(PROVED, now_ms)", "pass", "test_a_member_that_was_right_is_believed_again"),
    ),
    *_in(
        "coopnode/protocol/catalog/countersignatures.py",
        "unit/governance/test_countersignatures.py::",
        ("if len(heard) < LEAST:", "if True:", "test_who_was_treasurer_can_neither_add_nor_remove_anything"),
    ),
    *_in(
        "coopnode/protocol/treasury/accounts.py",
        "unit/protocol/treasury/test_accounts.py::",
        ("max(0, one.shares_fee_minor -", "max(0, 0 -", "test_a_sale_that_two_call_a_share_owes_its_fee"),
    ),
    *_in(
        "coopnode/treasury/journal_export.py",
        "unit/treasury/test_reports.py::",
        ("guarded(name_of(one))", "name_of(one)", "test_a_table_runs_no_formula"),
    ),
    # ── stolen keys in goal rooms ──
    *_in(
        "coopnode/goal_rooms/key_rotation.py",
        "unit/goal_rooms/test_key_rotation.py::",
        (
            "if not number or not box.may_write:",
            "if True:",
            "test_a_stolen_key_is_worth_nothing_in_a_room_once_it_is_changed",
        ),
    ),
    *_in(
        "coopnode/protocol/goal_rooms/exclusions.py",
        "unit/protocol/goal_rooms/test_exclusions.py::",
        (
            "self._without_barred(member_id, number, mine[number])",
            "mine[number]",
            "test_a_thief_who_says_that_the_key_is_new_takes_nothing_away",
        ),
    ),
    *_in(
        "coopnode/protocol/goal_rooms/entry.py",
        "protocol/",
        (
            "self.epoch // REKEYED_EPOCHS",
            "self.epoch",
            "test_barring.py::test_no_key_is_new_in_an_epoch_of_the_old_one",
        ),
        (
            "entry.key_number > identity.current.epoch // REKEYED_EPOCHS",
            "False",
            "test_entry.py::test_nobody_signs_in_an_epoch_that_the_next_key_would_not_reach",
        ),
    ),
    # ── packages ──
    *_in(
        "requirements.lock",
        "test_dependencies.py::",
        ("\nclick==", "\nanything==1.0 \\\nclick==", "test_every_package_is_fixed_by_its_hashes"),
    ),
    *_in(
        "docs/development/decisions.md",
        "test_docs.py::",
        ("above click | BSD-3-Clause |", "above click | |", "test_every_dependency_has_its_reason_and_license"),
    ),
    # ── data that is not what it seems ──
    *_in(
        "coopnode/protocol/crypto/signing.py",
        "unit/protocol/crypto/test_signing.py::",
        (
            'return b"coopnode/" + what.encode() + b"/v1\\0" + coop_id + body',
            "return body",
            "test_a_signature_cannot_be_moved_to_another_kind_or_coop",
        ),
    ),
    *_in(
        "coopnode/protocol/crypto/keys.py",
        "protocol/",
        (
            "    if y in LOW_ORDER_Y:",
            "    if False:",
            "test_keys.py::test_every_published_vector_gets_the_strict_verdict",
        ),
        (
            "        key.verify(signature, message)",
            "        pass",
            "test_decoders.py::test_what_is_signed_or_hashed_is_refused_after_any_change_of_one_byte",
        ),
    ),
    *_in(
        "coopnode/protocol/crypto/identity.py",
        "unit/protocol/crypto/test_identity.py::",
        (
            "        signing.verify(signed, what, coop_id, self.key_for_epoch(epoch))",
            "        signing.verify(signed, what, coop_id, self.current.key)",
            "test_a_stolen_old_key_cannot_pass_its_epoch_nor_a_new_one_rewrite_the_past",
        ),
        (
            "        if self.frozen and epoch > self.current.epoch:",
            "        if False:",
            "test_a_frozen_identity_signs_up_to_the_fork_and_not_beyond_until_a_page_settles_it",
        ),
    ),
    *_in(
        "coopnode/protocol/crypto/identity.py",
        "node/",
        (
            "        signing.verify(signed, what, coop_id, self.key_for_epoch(epoch))",
            "        return",
            "simulator/test_scenarios.py::test_no_kind_of_liar_gets_anything_forged_in_or_anything_true_out",
        ),
        (
            "        return 0\n",
            "        return 1\n",
            "test_keystore.py::test_the_paper_wins_against_a_thief_with_the_rotation_key",
        ),
        (
            "    return [one for one in path if one.prev == before.statement_id and one.epoch > before.epoch]",
            "    return []",
            "test_regaining.py::test_who_has_lost_all_keys_is_the_same_member_again_by_vote",
        ),
    ),
    *_in(
        "coopnode/protocol/p2p/session.py",
        "unit/protocol/p2p/test_session.py::",
        (
            "[listener.member_id, listener.instance, listener.nonce]",
            "[listener.member_id, listener.instance]",
            "test_a_proof_cannot_be_replayed_into_another_session",
        ),
        ("                speaker.value,\n", '                "both",\n', "test_a_proof_cannot_be_reflected"),
        (
            "            if now_ms >= self._deadline_ms:",
            "            if False:",
            "test_a_handshake_that_takes_too_long_is_given_up",
        ),
        (
            "            return self._deadline_ms\n",
            "            return self._deadline_ms + self._heard_ms\n",
            "test_hearing_something_does_not_prolong_the_handshake",
        ),
        ("        if now_ms >= self._heard_ms + SILENT_MS:", "        if False:", "test_a_silent_peer_is_given_up"),
    ),
    *_in(
        "coopnode/protocol/catalog/head.py",
        "",
        (
            "    if new.version == current.version and new.head_id != current.head_id:",
            "    if False:",
            "unit/protocol/catalog/test_head.py::test_two_heads_of_one_version_are_equivocation_and_the_lower_id_holds",
        ),
        (
            "    if ahead_ms > MAX_AHEAD_MS:",
            "    if False:",
            "unit/protocol/catalog/test_head.py::test_a_head_may_be_five_minutes_ahead_and_no_more "
            "unit/core/ingest/test_pipeline.py::test_a_head_from_the_future_waits_until_its_time_has_come",
        ),
        (
            "    return Version(current.epoch, max(now_us, current.rev + 1))",
            "    return Version(current.epoch, now_us)",
            "unit/core/test_publisher.py::test_revs_rise_when_the_clock_stands_still_or_goes_back",
        ),
    ),
    *_in(
        "coopnode/protocol/p2p/pull.py",
        "unit/p2p/test_service.py::",
        (
            "        if summary.hash != expected.hash:",
            "        if False:",
            "test_wrong_records_end_the_session_and_nothing_of_them_is_kept",
        ),
    ),
    *_in(
        "coopnode/core/ingest/pipeline.py",
        "unit/core/ingest/test_pipeline.py::",
        (
            "            heads.check_replaces(head, current)",
            "            pass",
            "test_a_head_is_accepted_once_then_known_and_an_older_one_is_answered_with_it",
        ),
    ),
    *_in(
        "coopnode/p2p/query_forwarding.py",
        "unit/p2p/test_query_forwarding.py::",
        (
            "            stock = stocks.get((row.head.head_id, records.stock_key(sku)))",
            "            stock = next(iter(stocks.values()), None)",
            "test_a_stock_cannot_be_kept_back_or_put_beside_an_older_price",
        ),
    ),
    *_in(
        "coopnode/p2p/duplicate_nodes.py",
        "unit/p2p/test_service.py::",
        (" | lives.known(tables.meta, lives.TWINS)", "", "test_a_twin_that_is_shown_again_does_not_undo_a_takeover"),
        (
            "twins.instance_shown(told.proof, core.need_membership().coop_id, core.keys.identity)",
            "told.instance",
            "test_nobody_stops_a_node_by_saying_that_it_has_a_twin",
        ),
    ),
    *_in(
        "coopnode/core/publisher.py",
        "unit/core/test_publisher.py::",
        (
            "        if before is not None and before.version.rev > now_us + MAX_AHEAD_MS * 1000:",
            "        if False:",
            "test_a_clock_that_had_run_ahead_goes_on_at_the_next_epoch",
        ),
        (
            "        elif self.phase is Phase.WAITING:\n            self.phase = Phase.BEHIND",
            "        elif False:\n            self.phase = Phase.BEHIND",
            "test_a_restored_database_takes_back_what_the_others_know",
        ),
        (
            "        if self.phase is Phase.READY:\n            self.halt(",
            "        if False:\n            self.halt(",
            "test_twins_halt_each_other_and_one_takes_over",
        ),
    ),
    # ── bombs ──
    *_in(
        "coopnode/protocol/encoding.py",
        "unit/protocol/test_encoding.py::",
        (
            "    if len(raw) > max_bytes:",
            "    if False:",
            "test_a_bomb_is_refused_without_unpacking_it test_a_body_is_unpacked_up_to_its_bound_and_not_beyond",
        ),
    ),
    *_in(
        "coopnode/p2p/sync/deltas.py",
        "unit/p2p/sync/test_scheduler.py::",
        (
            "        left -= len(bodies[name])",
            "        pass",
            "test_operations_that_unpack_to_too_much_fill_no_memory",
        ),
    ),
    *_in(
        "coopnode/common/images.py",
        "unit/common/test_images.py::",
        (
            '            if opened.width * opened.height > MAX_PIXELS.get(kind or "", 0):',
            "            if False:",
            "test_a_small_file_cannot_fill_the_memory",
        ),
        (
            '            if kind == "JPEG" and data.count(_SCAN) > MAX_SCANS:',
            "            if False:",
            "test_an_image_that_is_drawn_over_and_over_is_refused",
        ),
        (
            '        plain.save(written, "WEBP", quality=_QUALITY)',
            '        plain.save(written, "WEBP", quality=_QUALITY, exif=opened.info.get("exif", b""))',
            "test_nothing_hidden_in_a_file_goes_further",
        ),
        ("    except Exception as error:", "    except KeyError as error:", "test_what_is_no_image_is_refused"),
    ),
    *_in(
        "coopnode/p2p/image_fetcher.py",
        "unit/common/test_images.py::",
        (
            "        self._failed_ms[member_id, name] = self._home.core.world.steady_ms()",
            "        pass",
            "test_what_is_no_image_is_not_fetched_again_and_again",
        ),
    ),
    *_in(
        "coopnode/storage/image_store.py",
        "unit/inventory/test_image_store.py::",
        ("        if over <= 0:", "        if True:", "test_of_one_hour_only_as_much_goes_as_has_to"),
    ),
    *_in(
        "coopnode/goal_rooms/scenarios.py",
        "unit/goal_rooms/test_operations.py::",
        (
            "    if isinstance(value, bool) or not isinstance(value, int | float):",
            "    if False:",
            "test_a_formula_is_made_of_numbers",
        ),
    ),
    *_in(
        "coopnode/goal_rooms/views.py",
        "unit/goal_rooms/test_operations.py::",
        (
            "is_too_much=signs > scenarios.MAX_SIGNS_IN_ALL",
            "is_too_much=False",
            "test_whoever_fills_a_room_with_formulas_keeps_nobody_out",
        ),
    ),
    *_in(
        "coopnode/p2p/join.py",
        "unit/p2p/test_join.py::",
        (
            "    for offset in range(0, len(members), NAMES):",
            "    for offset in range(0, 1_000_000, NAMES):",
            "test_a_node_that_has_no_end_of_members_is_asked_for_those_of_the_pages",
        ),
    ),
    # ── floods and slow clients ──
    *_in(
        "coopnode/web/middleware/responses.py",
        "unit/web/middleware/test_responses.py::",
        ("        if room.wait_ms:", "        if False:", "test_one_caller_cannot_take_the_node_for_itself"),
    ),
    *_in(
        "coopnode/web/middleware/rate_limit.py",
        "unit/web/middleware/test_rate_limit.py::",
        (
            "    while said and speaks_for_others(asks, proxies):",
            "    while said:",
            "test_who_asks test_a_proxy_elsewhere_is_believed_where_its_owner_has_named_it",
        ),
        (
            "self._refused.get(caller, 0) > FREE_REFUSALS)",
            "False)",
            "test_who_goes_on_asking_is_known_until_it_has_been_quiet",
        ),
    ),
    *_in(
        "coopnode/web/middleware/tenant_proxy.py",
        "unit/web/middleware/test_tenant_proxy.py::",
        (
            "    headers.append((hdrs.X_FORWARDED_FOR, address_of(request)))",
            '    headers.append((hdrs.X_FORWARDED_FOR, request.headers.get("X-Forwarded-For", "")))',
            "test_a_stranger_cannot_speak_for_others_to_a_seller",
        ),
    ),
    *_in(
        "coopnode/web/middleware/fair_queue.py",
        "unit/web/middleware/test_fair_queue.py::",
        (
            "            await found.enter(caller, lane)",
            "            pass",
            "test_a_caller_has_so_many_lanes_until_its_answer_begins",
        ),
        (
            "    return web.Response() if request.transport is None else await handler(request)",
            "    return await handler(request)",
            "test_nothing_is_done_for_who_has_gone",
        ),
    ),
    *_in(
        "coopnode/web/middleware/connection_limits.py",
        "unit/web/middleware/test_connection_limits.py::",
        (
            "read >= seen.read_bytes + LEAST_BYTES",
            "read > seen.read_bytes",
            "test_a_body_that_does_not_come_ends_the_connection",
        ),
        (
            "            or (not owes_body and unsent != seen.unsent_bytes)",
            "            or not owes_body",
            "test_a_reader_that_does_not_read_ends_the_connection",
        ),
        (
            "            while caller is not None and len(some) > self._max_of_one:",
            "            while False:",
            "test_one_caller_has_so_many_connections_and_idle_ones_go_first",
        ),
        (
            "        for _ in range(sum(map(len, held.values())) - self._most):",
            "        for _ in range(0):",
            "test_where_all_are_too_many_who_has_the_most_gives_way",
        ),
        (
            "        if not comer.left.take(now_ms, 1):",
            "        if True:",
            "test_who_opens_one_after_the_other_is_not_let_in",
        ),
        (
            "        if comer.refused >= MAX_KNOCKS and caller not in self._away:",
            "        if False:",
            "test_who_goes_on_knocking_is_not_heard_for_a_while",
        ),
        (
            "        return now_ms - seen.at_ms >= PATIENCE_MS",
            "        return False",
            "test_half_a_request_is_not_waited_for",
        ),
    ),
    *_in(
        "coopnode/web/listener.py",
        "unit/web/test_listener.py::",
        (
            "            if not self.lets_in(address[0]):",
            "            if False:",
            "test_who_may_not_come_in_is_gone_before_anything_is_read",
        ),
    ),
    # ── many false members, and a node that is surrounded ──
    *_in(
        "coopnode/protocol/governance/admission.py",
        "unit/protocol/governance/test_admission.py::",
        (
            "        if len(vouched - roster.members.keys() - {about}) >= MAX_VOUCHED_STRANGERS:",
            "        if False:",
            "test_a_member_can_fill_the_state_with_no_more_than_a_few_strangers",
        ),
    ),
    *_in(
        "coopnode/p2p/quota_throttle.py",
        "unit/p2p/test_quota_throttle.py::",
        ('            author = b""  # all', "            pass  # all", "test_all_applicants_share_one_quota"),
    ),
    *_in(
        "coopnode/protocol/p2p/overlay.py",
        "unit/protocol/p2p/test_overlay.py::",
        (
            "    missing = OWN_LINKS - sum(link.ours for link in alive)",
            "    missing = OWN_LINKS - len(alive)",
            "test_some_links_are_always_of_the_nodes_own_choice",
        ),
        (
            "    return is_full_mesh(members) or links < MAX_LINKS",
            "    return True",
            "test_callers_are_let_in_up_to_a_bound",
        ),
    ),
    *_in(
        "coopnode/p2p/dialer.py",
        "unit/p2p/test_dialer.py::",
        (
            "            known = noted.get(url)\n",
            "            known = noted.get(url)\n            found = [one for one in found if one.url != url]\n",
            "test_a_claim_takes_no_address_away_from_its_owner",
        ),
    ),
    # ── being sent where only this node can go ──
    *_in(
        "coopnode/p2p/address_policy.py",
        "unit/p2p/test_address_policy.py::",
        (
            "    if ip in _NAT64:",
            "    if False:",
            "test_each_address_is_what_it_leads_to test_no_wrapping_changes_the_verdict",
        ),
        (
            "        if kind not in self.kinds:",
            "        if False:",
            "test_a_name_that_changes_between_two_looks_is_looked_at_once",
        ),
    ),
    *_in(
        "coopnode/inventory/feeds/http_client.py",
        "unit/inventory/feeds/test_http_client.py::",
        (
            "frozenset(Kind) if near and is_first else outside",
            "frozenset(Kind)",
            "test_a_link_from_outside_cannot_lead_inside",
        ),
    ),
    *_in(
        "coopnode/web/api/webhooks.py",
        "unit/web/api/test_webhooks.py::",
        (
            "        if not pushing.is_genuine(settled, secret, request.headers, body):",
            "        if False:",
            "test_a_call_of_the_shop_makes_the_node_look",
        ),
        (
            "            if hmac.compare_digest(pushing.token_of(node.core.keys, settled).encode(), token.encode()):",
            "            if True:",
            "test_addresses_cannot_be_guessed_and_are_small",
        ),
    ),
    # ── pages elsewhere that act through the member's browser ──
    *_in(
        "coopnode/web/middleware/sessions.py",
        "unit/web/admin/test_admin_pages.py::",
        (
            "    session = tables.sessions.get(_hashed(token))",
            '    session = tables.sessions.get(_hashed(token)) or Session(b"", now_ms, now_ms, "")',
            "test_a_session_that_somebody_else_has_chosen_is_worth_nothing",
        ),
        (
            '    return hashlib.sha256(token.encode(errors="replace")).digest()',
            '    return token.encode(errors="replace")',
            "test_nothing_on_the_disk_lets_anybody_in",
        ),
    ),
    *_in(
        "coopnode/web/admin/login.py",
        "unit/web/admin/test_admin_pages.py::",
        (
            '    return path if path == HOME or path.startswith(("/admin/", "/admin?", "/votes/")) else HOME',
            "    return path or HOME",
            "test_where_to_go_after_logging_in_is_ours_to_say",
        ),
    ),
    *_in(
        "coopnode/web/admin/auth.py",
        "unit/web/admin/test_admin_pages.py::",
        (
            "        return session is not None\n",
            "        return True\n",
            "test_strangers_see_nothing_and_change_nothing",
        ),
    ),
    # ── texts that do more than say something ──
    *_in(
        "coopnode/web/rendering/templates.py",
        "unit/web/shop/test_catalog.py::",
        (
            "        autoescape=True,",
            "        autoescape=False,",
            "test_text_of_others_never_becomes_part_of_the_page test_what_is_typed_is_shown_as_text",
        ),
    ),
    *_in(
        "coopnode/web/shop/json_ld.py",
        "unit/web/shop/test_json_ld.py::",
        ("        text = text.replace(sign, written)", "        pass", "test_no_text_can_leave_its_element"),
    ),
    *_in(
        "coopnode/web/verifier/__init__.py",
        "unit/web/test_verifier.py::",
        (
            "script-src '{_hash(script)}'",
            "script-src 'unsafe-inline'",
            "test_the_page_may_run_its_own_script_and_nothing_else",
        ),
    ),
    *_in(
        "coopnode/cli/output.py",
        "unit/cli/test_output.py::",
        (
            "    return REPLACEMENT if char in _TURNING or unicodedata.category(char) in _UNFIT else char",
            "    return char",
            "test_clean",
        ),
    ),
    *_in(
        "coopnode/common/logging.py",
        "unit/common/test_logging.py::",
        (
            "    if text.isprintable():",
            "    if True:",
            "test_nobody_commands_the_terminal_or_forges_a_line",
        ),
    ),
    *_in(
        "coopnode/protocol/validation.py",
        "unit/protocol/test_validation.py::",
        (
            "{name[:40]!a} is not a field here",
            "{name} is not a field here",
            "test_the_name_of_an_unknown_field_cannot_garble_a_terminal_or_fill_a_log",
        ),
    ),
    *_in(
        "coopnode/p2p/messaging/recovery.py",
        "test_layout.py::",
        ('COUNTED = "letters counted"', 'COUNTED = "SELECT count FROM letter"', "test_sql_lives_in_the_store"),
    ),
    *_in(
        "coopnode/inventory/feeds/file_source.py",
        "unit/inventory/feeds/test_http_client.py::",
        (
            "PurePosixPath(unquote(urlsplit(address).path)).name",
            "unquote(urlsplit(address).path)",
            "test_a_downloaded_file_has_a_name_and_no_path",
        ),
    ),
    *_in(
        "coopnode/node/hosting/archive.py",
        "unit/node/hosting/test_archive.py::",
        (  # one name alone, which leads nowhere but out of the test's own folder: nothing may write /etc/passwd
            "(one.name not in known and",
            '(one.name != "../keys.json" and one.name not in known and',
            "test_nothing_is_unpacked_that_no_node_packs",
        ),
    ),
    *_in(
        "coopnode/catalog/member_names.py",
        "unit/governance/test_member_names.py::",
        (
            "        is_shared = self._count[look_of(name)] > (member_id in self._roster.members)",
            "        is_shared = False",
            "test_members_of_one_name_are_told_apart",
        ),
    ),
    # ── thieves, and clocks ──
    *_in(
        "coopnode/core/keystore.py",
        "unit/core/test_keystore.py::",
        ("ARGON2_PASSES = 3", "ARGON2_PASSES = 1", "test_a_sealed_file_is_stretched_at_full_strength"),
    ),
    *_in(
        "coopnode/inventory/feeds/credentials.py",
        "unit/inventory/feeds/test_http_client.py::",
        (
            "    return keystore.seal(core.keys, text.encode(), _about(feed), core.world.random_bytes)",
            "    return text.encode()",
            "test_credentials_are_sealed_and_never_shown",
        ),
    ),
    *_in(
        "coopnode/governance/alerts.py",
        "unit/governance/members/test_key_recovery.py::",
        (
            '        if effect["what"] != "rekey" or effect.get("member") != core.member_id',
            "        if True",
            "test_the_owner_of_a_key_that_works_is_warned_and_makes_the_vote_void",
        ),
    ),
    *_in(
        "coopnode/protocol/governance/actions/voting.py",
        "unit/protocol/governance/actions/test_voting.py::",
        (
            "    if roster.time_ms < poll.due_ms:",
            "    if False:",
            "test_no_page_counts_a_poll_before_its_time_or_twice",
        ),
    ),
)
