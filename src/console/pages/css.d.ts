/** Lets TypeScript import CSS files. Such an import has no value. It only makes the bundler add the file to the console's style sheet. */
declare module "*.css";
