"""The connectivity report that `status`, `doctor`, the admin pages and the metrics all show.

`report` collects the facts from the running components, and `findings` explains them to the operator.
"""
