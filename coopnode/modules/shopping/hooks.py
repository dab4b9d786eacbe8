"""Export and erasure of the lists in buyers' accounts."""

from __future__ import annotations

from coopnode.modules.shopping.account_lists import load_lists
from coopnode.modules.shopping.models import decode_list_link
from coopnode.modules.shopping.tables import AccountListTable, ShoppingTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import hooks as buyer_hooks
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow


@buyer_hooks.export_personal_data.implement
def export_personal_data(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> dict[str, object]:
    """Return the text of each list, by name, and the remembered choices."""
    lists = load_lists(tx, user.account_id)
    return {
        "shopping_lists": {name: decode_list_link(encoded).text for name, encoded in lists.items()},
        "product_choices": tx.table(ShoppingTable).get_preferences(user.account_id),
    }


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Delete the accounts' lists and choices."""
    for account_id in erasure.account_ids:
        tx.table(ShoppingTable).prune_preferences(account_id, 0)
        for name in load_lists(tx, account_id):
            tx.table(AccountListTable).delete_list(account_id, name)
    return {}
