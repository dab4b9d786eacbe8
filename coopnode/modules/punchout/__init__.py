"""PunchOut: a company's procurement system shops in the whole co-op through one connection, by cXML or SAP OCI."""
