// The tabs of sidebar entries that consist of several pages.

export const DESTINATION_TABS = {
  "#/destinations": "Domains",
  "#/destinations?tab=connections": "Connections",
  "#/pools": "IP pools",
};

export const CLUSTER_TABS = {
  "#/cluster": "Nodes",
  "#/doctor": "Doctor",
  "#/actions": "Automatic actions",
};

export const ADMINISTRATOR_TABS = {
  "#/administrators": "Accounts",
  "#/administrators?tab=tokens": "Tokens for scripts",
  "#/administrators?tab=revoked": "Revoked certificates",
  "#/audit": "Audit log",
};
