export * from "./errors";
export * from "./overview";
export * from "./pageRoles";
export * from "./queries";
export * from "./roles";
export * from "./session";
export * from "./transport";
