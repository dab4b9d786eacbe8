"""Meeting procedure: withdrawal, amendments, dates, nominations, recusal, resignation and proxies."""
