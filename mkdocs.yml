site_name: coopnode
site_description: A marketplace owned by the shops that sell on it
site_dir: build/site
use_directory_urls: false  # the built site also works from the file system

theme:
  name: material
  font: false
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: teal
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: teal
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections

hooks:
  - tests/tools/reference_pages.py
  - tests/tools/extension_points.py

markdown_extensions:
  - admonition
  - toc:
      permalink: true
      toc_depth: 3
  - pymdownx.highlight
  - pymdownx.tabbed:
      alternate_style: true
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Home: index.md
  - tutorial.md
  - limitations.md
  - Sellers:
      - sellers/admin.md
      - sellers/products.md
      - sellers/file-formats.md
      - sellers/categories.md
      - sellers/pricing.md
      - sellers/feeds.md
      - sellers/food-hubs.md
      - sellers/till-and-erp.md
      - sellers/orders.md
      - sellers/delivery.md
      - sellers/customers.md
      - sellers/contract-prices.md
      - sellers/payments.md
      - sellers/bank-statements.md
      - sellers/invoices.md
      - sellers/month-end.md
      - sellers/legal.md
      - sellers/storefronts.md
  - Buyers:
      - buyers/ordering.md
      - buyers/account.md
      - buyers/standing-orders.md
      - buyers/trade-accounts.md
      - buyers/companies.md
      - buyers/quotes.md
      - buyers/punchout.md
      - buyers/quick-order.md
      - buyers/shopping-lists.md
      - buyers/assistants.md
      - buyers/goal-rooms.md
  - Members:
      - members/founding.md
      - members/membership.md
      - members/voting.md
      - members/successor.md
      - members/procedure.md
      - members/secret-ballots.md
      - members/holds.md
      - members/treasury.md
      - members/ownership.md
      - members/group-buys.md
      - members/marketing.md
      - members/partners.md
  - Operators:
      - operators/installation.md
      - operators/runbook.md
      - operators/https.md
      - operators/behind-a-router.md
      - operators/command-line.md
      - operators/users.md
      - operators/backups.md
      - operators/guest-data.md
      - operators/places-and-maps.md
      - operators/moderation.md
      - operators/monitoring.md
      - operators/scaling.md
      - operators/hosting.md
  - Concepts:
      - concepts/architecture.md
      - concepts/connectivity.md
      - concepts/b2b-comparison.md
      - concepts/ranking.md
      - concepts/threat-model.md
  - Reference:
      - reference/cli.md
      - reference/settings.md
      - reference/getting-started.md
      - reference/using-the-api.md
      - reference/http-api.md
      - reference/compatibility.md
  - Development:
      - development/tour.md
      - development/modules.md
      - development/operations.md
      - development/extension-points.md
      - development/testing.md
      - development/design-system.md
      - development/integrations.md
      - development/benchmarks.md
      - development/evaluations.md
      - development/decisions.md
      - development/dependencies.md
