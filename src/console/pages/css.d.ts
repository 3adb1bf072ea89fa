/** A style sheet is imported for its effect. The bundler joins all of them. */
declare module "*.css";
