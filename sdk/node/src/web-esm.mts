// import and require load the same classes, so instanceof works across them.
export * from "./web.js";
